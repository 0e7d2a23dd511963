package earlier

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/spokefs/spokefs/storage"
)

const (
	// maxRecent is for how many files a node remembers the search, in each namespace.
	maxRecent = 1024
	// maxLargerToFetch is with how many larger files one that is fetched while it may still grow is compared.
	maxLargerToFetch = 256
)

// Recent has the large files that a node has read or written, and the searches of the last ones. The zero value is ready for use,
// and calls may overlap.
type Recent struct {
	Known   Known
	Fetched atomic.Int64 // the sum of Seen.Fetched, including forgotten files

	mu     sync.Mutex // guards the fields below
	files  []*Seen    // oldest first
	byRoot map[storage.Ref]*Seen
}

// Add remembers a file unless it is known, and returns its record.
func (r *Recent) Add(f File) *Seen {
	r.mu.Lock()
	defer r.mu.Unlock()
	if seen := r.byRoot[f.Root]; seen != nil {
		return seen
	}
	if r.byRoot == nil {
		r.byRoot = map[storage.Ref]*Seen{}
	}
	if len(r.files) == maxRecent {
		r.forgetLocked(r.files[0].Root)
	}
	r.Known.Add(f, false)
	seen := &Seen{File: f, Doubtful: r.lastSearchFailedLocked(f.Size)}
	r.files = append(r.files, seen)
	r.byRoot[f.Root] = seen
	return seen
}

// lastSearchFailedLocked reports whether the newest file of about that size that was compared with others resembled none.
func (r *Recent) lastSearchFailedLocked(size int64) bool {
	for _, seen := range slices.Backward(r.files) {
		if !seen.HasAboutSize(size) {
			continue
		}
		if seen.failed.Load() {
			return true
		}
		if seen.Match() != nil {
			return false
		}
	}
	return false
}

// Forget forgets a file, if it is known.
func (r *Recent) Forget(f File) {
	r.Known.Remove(f)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.forgetLocked(f.Root)
}

// Find returns the record of a file, or nil.
func (r *Recent) Find(root storage.Ref) *Seen {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.byRoot[root]
}

func (r *Recent) forgetLocked(root storage.Ref) {
	if seen := r.byRoot[root]; seen != nil {
		delete(r.byRoot, root)
		r.files = slices.DeleteFunc(r.files, func(other *Seen) bool { return other == seen })
	}
}

// CandidatesToFetch returns the other files that are worth a comparison with one that is fetched, newest first.
func (r *Recent) CandidatesToFetch(f *Seen) []File {
	equal := slices.DeleteFunc(r.Known.About(f.Size), func(other File) bool { return other == f.File })
	if !f.MayGrow.Load() {
		return equal
	}
	larger := r.larger(f.Size)
	return append(equal, larger[:min(len(larger), maxLargerToFetch)]...)
}

// CandidatesToSend returns the files that are worth a comparison with one that is being written, and has reached some size.
func (r *Recent) CandidatesToSend(size int64) []File {
	return append(r.Known.About(size), r.larger(size)...)
}

// larger returns files that are clearly larger than a size, newest first. Those that were written here come before those that were
// read, which are mostly a data set.
func (r *Recent) larger(size int64) (files []File) {
	listed := map[storage.Ref]bool{}
	add := func(f File) {
		if f.Size > size && !f.HasAboutSize(size) && !listed[f.Root] && len(files) < maxRecent {
			files, listed[f.Root] = append(files, f), true
		}
	}
	for _, f := range slices.Backward(r.Known.Written()) {
		add(f)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, seen := range slices.Backward(r.files) {
		add(seen.File)
	}
	return files
}

// Remembering returns a Reader that keeps each file's first few samples in memory. Files of one size are sampled at the same
// offsets, so comparing one with a thousand others then reads next to nothing.
func (r *Recent) Remembering(read Reader) Reader {
	return func(f File, p []byte, off int64) bool {
		seen := r.Find(f.Root)
		if seen == nil || len(p) != SampleSize {
			return read(f, p, off)
		}
		if kept := seen.sampleAt(off); kept != nil {
			copy(p, kept)
			return true
		}
		ok := read(f, p, off)
		if ok {
			seen.keepSample(p, off)
		}
		return ok
	}
}
