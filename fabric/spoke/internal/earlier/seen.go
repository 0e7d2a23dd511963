package earlier

import (
	"slices"
	"sync"
	"sync/atomic"
)

// Seen is a file that the node remembers, with the search for its own earlier version.
type Seen struct {
	File
	// Doubtful means that the last file of this size had no earlier version, as with the shards of a data set.
	Doubtful bool
	Fetched  atomic.Int64 // bytes, for whoever decides when to search

	match  atomic.Pointer[Match]
	failed atomic.Bool // it had candidates, and resembled none

	mu       sync.Mutex    // guards the fields below
	searched chan struct{} // nil until a search begins, and closed at its end
	samples  []Sample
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

// EndSearch records the earlier version, or nil, and among how many candidates it was sought.
func (s *Seen) EndSearch(m *Match, candidates int) {
	s.match.Store(m)
	s.failed.Store(m == nil && candidates > 0)
	s.mu.Lock()
	defer s.mu.Unlock()
	close(s.searched)
}

// Match returns the earlier version, or nil if none is known.
func (s *Seen) Match() *Match { return s.match.Load() }

// maxSamples has room for the first samples of an upload and for those of a fetch.
const maxSamples = 6

func (s *Seen) sampleAt(off int64) []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, sample := range s.samples {
		if sample.off == off {
			return sample.bytes
		}
	}
	return nil
}

func (s *Seen) keepSample(p []byte, off int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.samples) < maxSamples {
		s.samples = append(s.samples, Sample{off: off, bytes: slices.Clone(p)})
	}
}
