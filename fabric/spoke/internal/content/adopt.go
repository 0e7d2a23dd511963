package content

import (
	"slices"

	"github.com/spokefs/spokefs/cache"
	"github.com/spokefs/spokefs/cache/journal"
)

const (
	// minAdopted is the least that an upload must cut for the cache to adopt the journal's files. Less is cheaper to copy.
	minAdopted = 8 << 20
	// adoptAfter is how far an upload must have left a data file behind. Writes over NFS arrive a little out of order.
	adoptAfter = 8 << 20
)

// adopter lets the cache keep an upload's chunks in the journal's data files, so that a large write reaches the disk once.
// A nil adopter adopts nothing.
type adopter struct {
	s    *Store
	open []*adoptedFile // those that are not committed yet
}

// adoptedFile is a data file in which the upload has found chunks.
type adoptedFile struct {
	file      journal.DataFile
	adoption  *cache.Adoption // nil if the cache cannot adopt the file
	committed bool            // the upload has left the file behind, and the cache has the chunks that it has adopted
}

// chunkPlace is where a chunk lies in an adopted file. The zero value means that the chunk must be copied.
type chunkPlace struct {
	file *adoptedFile
	off  int64
}

// isCached reports whether a chunk whose block is sealed has reached the cache.
func (p chunkPlace) isCached() bool { return p.file == nil || p.file.committed }

// place finds n bytes at off of a version in one data file.
func (a *adopter) place(v *Version, off, n int64) chunkPlace {
	if a == nil {
		return chunkPlace{}
	}
	file, at, ok := a.locate(v.Over, off, n)
	if !ok {
		return chunkPlace{}
	}
	i := slices.IndexFunc(a.open, func(f *adoptedFile) bool { return f.file == file })
	if i < 0 {
		i = len(a.open)
		a.open = append(a.open, &adoptedFile{file: file, adoption: a.s.cache.Adopt(file.Path())})
	}
	if a.open[i].adoption == nil {
		return chunkPlace{}
	}
	return chunkPlace{a.open[i], at}
}

func (a *adopter) locate(over Overlay, off, n int64) (file journal.DataFile, start int64, ok bool) {
	over.Spans(off, off+n, func(sp Span) bool {
		if sp.Piece == nil || sp.Piece.Hole {
			ok = false
			return false
		}
		in, at, found := a.s.journal.Locate(sp.Piece.Place)
		at += sp.Piece.At + sp.Off - sp.Piece.Off
		if sp.Off == off {
			file, start = in, at
		}
		ok = found && in == file && at == start+sp.Off-off
		return ok
	})
	return file, start, ok
}

// commitBefore caches the chunks of the files that have no data from off on. The blocks up to off must be sealed.
// The cache counts a whole file for each adoption, so an upload must not come back to a file that it has committed.
func (a *adopter) commitBefore(off int64) {
	if a == nil {
		return
	}
	a.open = slices.DeleteFunc(a.open, func(f *adoptedFile) bool {
		f.committed = f.file.Reach() <= off
		if f.committed && f.adoption != nil {
			f.file.Seal()
			a.s.cache.Commit(f.adoption)
		}
		return f.committed
	})
}

// bytes returns how many bytes the pieces hold.
func (o Overlay) bytes() (n int64) {
	for i := range o {
		if !o[i].Hole {
			n += o[i].Len
		}
	}
	return n
}
