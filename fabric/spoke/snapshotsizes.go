package spoke

import (
	"context"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/internal/catalogue"
)

// fileSizes describes the files of a catalogue.
type fileSizes struct {
	hasLarge bool
	total    int64 // incomplete if hasLarge is set
}

// NeedsOpens reports whether something would be lost if a kernel opened this portal's files without asking. It may read
// a whole catalogue, and is true while there is none.
//
// An open sets the read-ahead of a large file. It tells the prefetch cache of reads that hit the page cache, which matters
// if the files do not all stay in the node's cache. It also ignores groups that the access grant does not cover.
func (v *view) NeedsOpens(ctx context.Context) bool {
	t := v.p.snapshot
	if t == nil || t.damaged() || len(v.s.access.Load().GIDs) > 0 {
		return true
	}
	c := t.catalogue.Load()
	room := v.s.cache.Stats().Limit / 2
	if c == nil || c.TablesEnd() > room/2 {
		return true
	}
	sizes := t.sizes.Load()
	if sizes == nil {
		sizes = &fileSizes{}
		if t.failed(c.All(ctx, sizes.add)) {
			return true
		}
		t.sizes.Store(sizes)
	}
	return sizes.hasLarge || sizes.total > room
}

// add counts an entry, and reports whether further ones matter.
func (s *fileSizes) add(e *catalogue.Entry) bool {
	if e.Inode.Type == fabric.TypeFile {
		s.total += e.Inode.Size
		s.hasLarge = e.Inode.Size >= minSparse
	}
	return !s.hasLarge
}
