package hub

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/plain"
)

// describedSource is a source whose objects have metadata.
type describedSource interface {
	storage.Source
	plain.Describer
}

func (n *Namespace) describedSource(bucket string) (describedSource, error) {
	src, err := n.deps.Source(bucket)
	described, ok := src.(describedSource)
	if err == nil && !ok {
		err = fmt.Errorf("bucket %s has no metadata: %w", bucket, fabric.Unsupported)
	}
	return described, err
}

// topObject returns the object of the import's prefix itself, if there is one. A listing begins after it.
func (n *Namespace) topObject(ctx context.Context, job *namespace.Import) ([]namespace.ObjectChange, error) {
	if job.OfDirectory() {
		return n.inspectKey(ctx, job, "")
	}
	src, err := n.describedSource(job.Bucket)
	if err != nil || job.Prefix == "" {
		return nil, err
	}
	o, err := src.Describe(ctx, job.Prefix)
	if errors.Is(err, storage.ErrNotExist) {
		return nil, nil
	}
	return []namespace.ObjectChange{{ETag: o.ETag, Mtime: fabric.Time(o.Modified.UnixNano())}}, err
}

// describeChanges returns the metadata of a page's new and changed objects.
func (n *Namespace) describeChanges(
	ctx context.Context, job *namespace.Import, changes []namespace.ObjectChange,
) ([]namespace.SourceEntry, error) {
	src, err := n.describedSource(job.Bucket)
	if err != nil {
		return nil, err
	}
	entries := make([]namespace.SourceEntry, len(changes))
	requests, ctx := errgroup.WithContext(ctx)
	requests.SetLimit(n.cfg.SourceReads)
	for i, c := range changes {
		if !c.Gone {
			requests.Go(func() (err error) {
				entries[i].ObjectMetadata, err = describeObject(ctx, src, job.Prefix+c.Key)
				return err
			})
		}
	}
	return entries, requests.Wait()
}

// describeObject tolerates an object that has changed since the listing. The next run corrects its file.
func describeObject(ctx context.Context, src describedSource, key string) (namespace.ObjectMetadata, error) {
	o, err := src.Describe(ctx, key)
	if errors.Is(err, storage.ErrNotExist) {
		return namespace.ObjectMetadata{}, nil
	}
	attr, link := plain.Decode(o.Metadata)
	isLink := link && strings.HasSuffix(key, namespace.LinkSuffix)
	fitsTarget := o.Size > 0 && o.Size <= fabric.MaxTarget
	if err != nil || !isLink || !fitsTarget {
		return namespace.ObjectMetadata{Attr: attr}, err
	}
	target := make([]byte, o.Size)
	err = src.Get(ctx, key, o.ETag, 0, target)
	return namespace.ObjectMetadata{Attr: attr, Link: string(target)}, err
}
