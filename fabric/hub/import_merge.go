package hub

import (
	"context"
	"slices"

	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/manifest"
)

// planPage plans the next page of a run. What an earlier run has imported of excluded keys stays.
func (n *Namespace) planPage(job *namespace.Import, objects []namespace.ObjectChange, last bool) (page namespace.ImportPage) {
	n.view(func(v kv.View) { page = *namespace.PlanMergePage(v, job, objects, last) })
	page.Changes = slices.DeleteFunc(page.Changes, func(c namespace.ObjectChange) bool { return excludedPart(job.Exclude, c.Key) != "" })
	return page
}

// prepareMerge makes the op for a page, and stores the successors of migrated files.
func (s *Session) prepareMerge(
	ctx context.Context, job *namespace.Import, page *namespace.SourcePage,
) (op *namespace.MergePage, err error) {
	var toCopy []int
	s.n.view(func(v kv.View) { op, toCopy = namespace.NewMergePage(v, job, page) })
	op.Session = s.id
	changes := page.Page.Changes
	if job.OfDirectory() {
		src, err := s.n.directorySource(&job.ImportSpec)
		if err != nil {
			return nil, err
		}
		op.Samples, err = src.Sample(ctx, changes)
		if err != nil {
			return nil, err
		}
	}
	if len(toCopy) == 0 {
		return op, nil
	}
	var roots []storage.Ref
	roots, err = s.copyObjects(ctx, len(toCopy), func(i int) (*object, error) {
		c := &changes[toCopy[i]]
		version := namespace.Object{Key: c.Key, ETag: c.ETag + op.Samples[toCopy[i]], Size: c.Size}
		tree := manifest.External{Object: page.Page.ID.Object(c.Key, c.ETag, c.Size), Size: c.Size}
		return &object{Object: version, n: s.n, from: job.ImportSpec, tree: tree, ownDigests: make([]uint64, chunksIn(c.Size))}, nil
	})
	for i, root := range roots {
		op.Copies[toCopy[i]] = root
	}
	return op, err
}
