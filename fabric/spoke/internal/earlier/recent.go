package earlier

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/spokefs/spokefs/storage"
)

// maxRecent is how many files a node remembers in each namespace: several versions of a model with hundreds of shards.
const maxRecent = 1024

// Recent remembers the large files that a node has read or written. A file stays after its removal, because its chunks outlive it
// in the cache and in the bucket. The zero value is ready for use, and calls may overlap.
type Recent struct {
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
func (r *Recent) Forget(root storage.Ref) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.forgetLocked(root)
}

func (r *Recent) forgetLocked(root storage.Ref) {
	if seen := r.byRoot[root]; seen != nil {
		delete(r.byRoot, root)
		r.files = slices.DeleteFunc(r.files, func(other *Seen) bool { return other == seen })
	}
}

// Candidates returns the other files that are worth a comparison with f, newest first. If f is still growing, larger files
// follow those of its size.
func (r *Recent) Candidates(f File, growing bool) []File {
	r.mu.Lock()
	defer r.mu.Unlock()
	var equal, larger []File
	for _, seen := range slices.Backward(r.files) {
		switch {
		case seen.Root == f.Root:
		case seen.HasAboutSize(f.Size):
			equal = append(equal, seen.File)
		case growing && seen.Size > f.Size:
			larger = append(larger, seen.File)
		}
	}
	return append(equal, larger...)
}

// Remembering returns a Reader that keeps each file's first few samples in memory. Files of one size are sampled at the same
// offsets, so comparing one with a thousand others then reads next to nothing.
func (r *Recent) Remembering(read Reader) Reader {
	return func(f File, p []byte, off int64) bool {
		r.mu.Lock()
		seen := r.byRoot[f.Root]
		r.mu.Unlock()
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
