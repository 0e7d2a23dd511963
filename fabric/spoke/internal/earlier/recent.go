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
	seen := &Seen{File: f}
	r.files = append(r.files, seen)
	r.byRoot[f.Root] = seen
	return seen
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
// follow those of its size. Their number is limited so that comparing them costs little beside f's transfer.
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
	const least, bytesForEach = 16, 2 << 20
	all := append(equal, larger...)
	return all[:min(int64(len(all)), max(least, f.Size/bytesForEach))]
}

// Seen is a file that the node remembers, with the search for its own earlier version.
type Seen struct {
	File
	Fetched atomic.Int64 // bytes, for whoever decides when to search

	mu       sync.Mutex    // guards the fields below
	searched chan struct{} // nil until a search begins, and closed at its end
	match    *Match
}

// BeginSearch reports whether the caller is the first, and must call EndSearch. done is closed then.
func (s *Seen) BeginSearch() (done <-chan struct{}, first bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	first = s.searched == nil
	if first {
		s.searched = make(chan struct{})
	}
	return s.searched, first
}

// EndSearch records the earlier version, or nil.
func (s *Seen) EndSearch(m *Match) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.match = m
	close(s.searched)
}

// Match returns the earlier version, or nil if none is known.
func (s *Seen) Match() *Match {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.match
}
