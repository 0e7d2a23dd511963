package hub

import (
	"context"
	"fmt"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/transfer"
)

// directorySource is what a storage.Source has in addition if it is a directory.
type directorySource interface {
	storage.Source
	// GetSimilar is Get, but accepts a file whose attributes allow it to have the version's bytes, such as after a chmod.
	GetSimilar(ctx context.Context, key, etag string, off int64, p []byte) error
	// Inspect looks at the keys of changes again, and returns each as it is now, without a Root.
	Inspect(ctx context.Context, changes []namespace.ObjectChange) ([]namespace.ObjectChange, []namespace.SourceEntry, error)
	// Sample returns what to append to the ETag of each change, so that it can be read after it has grown. It waits until
	// timestamps can hide no further write.
	Sample(ctx context.Context, changes []namespace.ObjectChange) ([]string, error)
	// CheckMounted fails with storage.ErrUnavailable if the source is empty, or if one of folders has lost the file system
	// that it had when it got its ETag.
	CheckMounted(ctx context.Context, folders []namespace.Object) error
}

func (n *Namespace) directorySource(spec *namespace.ImportSpec) (directorySource, error) {
	src, err := n.deps.Source(spec.Bucket)
	dir, ok := src.(directorySource)
	if err == nil && !ok {
		err = fmt.Errorf("%s is not a directory: %w", spec.Bucket, fabric.Unsupported)
	}
	return dir, err
}

// inspectPage completes the changes of a directory's page. A key that a listing lacks may merely be out of reach, so it is
// gone only if the source says so of that key, and is still mounted afterwards.
func (n *Namespace) inspectPage(ctx context.Context, job *namespace.Import, op *namespace.SourcePage) error {
	src, err := n.directorySource(&job.ImportSpec)
	planned := op.Page.Changes
	if err != nil || len(planned) == 0 {
		return err
	}
	found, entries, err := src.Inspect(ctx, planned)
	if err != nil {
		return err
	}
	op.Page.Changes = nil
	for i, c := range found {
		if c.Gone == planned[i].Gone || entries[i].Skip != "" { // the others are left to the next run
			op.Page.Changes = append(op.Page.Changes, withRoot(op.Page.ID, c))
			op.Entries = append(op.Entries, entries[i])
		}
	}
	return n.checkMounted(ctx, &job.ImportSpec, planned...)
}

// checkMounted fails if the changes that were seen in a directory are due to an outage.
func (n *Namespace) checkMounted(ctx context.Context, spec *namespace.ImportSpec, changes ...namespace.ObjectChange) error {
	src, err := n.directorySource(spec)
	if err != nil {
		return err
	}
	var folders []namespace.Object
	n.view(func(v kv.View) { folders = namespace.ImportedFolders(v, spec, changes) })
	return src.CheckMounted(ctx, folders)
}

// inspectKey returns one key of a directory as it is now.
func (n *Namespace) inspectKey(ctx context.Context, job *namespace.Import, key string) ([]namespace.ObjectChange, error) {
	src, err := n.directorySource(&job.ImportSpec)
	if err != nil {
		return nil, err
	}
	found, _, err := src.Inspect(ctx, []namespace.ObjectChange{{Key: key}})
	return found, err
}

// lookupReadWait bounds how long a lookup waits for a source, so that names stay usable while that is frozen.
const lookupReadWait = 100 * time.Millisecond

// smallImportedFile returns the blobs to send with the lookup of a file, or none. It leaves out the objects of buckets,
// whose GETs are slower and may cost money.
func (n *Namespace) smallImportedFile(ctx context.Context, root storage.Ref) (blobs []storage.Blob) {
	ctx, cancel := context.WithTimeout(ctx, lookupReadWait)
	defer cancel()
	o, err := n.object(ctx, root)
	if err != nil || !o.from.OfDirectory() {
		return nil
	}
	for b, err := range n.fetchExternalRange(ctx, transfer.Request{Class: storage.Demand}, root, 0, o.Size) {
		if err != nil {
			return nil
		}
		blobs = append(blobs, b)
	}
	return blobs
}
