package spoke

import (
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/storage"
)

// This file tells a mount how far the kernel should read around what a client touches.

const (
	// minSparse is the size from which a file may be a data set of its own, and read at random.
	minSparse = 16 << 20
	// minSparseTable is the size from which a query reads little of a Parquet file.
	minSparseTable = 1 << 20
)

// ReadsMayBeWasted tells FUSE whether to keep the kernel from reading far around what a client touches: the file is
// large, its format is not one that is read in large pieces, and some of it is not cached.
func (h *handle) ReadsMayBeWasted() bool {
	least := int64(minSparse)
	switch h.access.Kind {
	case prefetch.Zip, prefetch.Tar:
		return false
	case prefetch.Parquet:
		least = minSparseTable
	}
	if h.access.Size < least {
		return false
	}
	c, ok := metadata{h.s}.Known(h.ino)
	const samples = 16
	var few [2]storage.Ref
	for i := int64(0); ok && i < samples; i++ {
		var refs []storage.Ref
		refs, ok = h.s.content.LocalRefs(&c, c.Size/(2*samples)*(2*i+1), min(1, c.Size), few[:0])
		ok = ok && (len(refs) == 0 || h.s.cache.Has(refs[0]))
	}
	return !ok
}

// UsuallyMapped tells FUSE whether the file is of a kind that loaders map and read at random. Arrays and token files
// are often streamed too, so they count only if the cache is unlikely to keep what is read in vain. Parquet needs the same
// small window, or the kernel would read far beyond each narrow column.
func (h *handle) UsuallyMapped() bool {
	switch h.access.Kind {
	case prefetch.KindOf("x.arrow"), prefetch.KindOf("x.mdb"), prefetch.Parquet:
		return true
	case prefetch.KindOf("x.npy"), prefetch.KindOf("x.bin"):
		return h.access.Size > h.s.cache.Stats().Limit/2
	}
	return false
}

// HasPlannedRanges tells FUSE whether a job has said which ranges of the file it reads.
func (h *handle) HasPlannedRanges() bool { return h.s.source.HasPlannedRanges(h.ino) }
