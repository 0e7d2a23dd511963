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
	MayGrow  atomic.Bool  // its writer may have published only its start

	outcome atomic.Uint32
	match   atomic.Pointer[Match]
	failed  atomic.Bool // it had candidates, and resembled none

	mu       sync.Mutex    // guards the fields below
	searched chan struct{} // nil until a search begins, and closed at its end
	samples  []Sample
	retryAt  *Progress // nil unless the search is to be repeated
	retries  int
}

// Outcome says why a file has crossed the link as it did. It is 0 if the file has not.
type Outcome uint32

// The outcomes.
const (
	Found       Outcome = iota + 1
	FastLink            // deltas do not pay
	NoCandidate         // no file has its size
	NotCached           // no file of its size is cached
	Unlike              // it resembles no candidate
	NotSought           // it is Doubtful, and little of it was fetched
	SmallChange         // little of it was sent
)

// Outcome returns the last one that was set.
func (s *Seen) Outcome() Outcome { return Outcome(s.outcome.Load()) }

// SetOutcome records an outcome.
func (s *Seen) SetOutcome(o Outcome) { s.outcome.Store(uint32(o)) }

// SetFirstOutcome is SetOutcome unless there is one already.
func (s *Seen) SetFirstOutcome(o Outcome) { s.outcome.CompareAndSwap(0, uint32(o)) }

// Progress is how many bytes a node has fetched of one file, and of all other large files.
type Progress struct{ Own, Others int64 }

// firstRetry is how many more bytes of a file are fetched before its search is first repeated.
const firstRetry = 1 << 20

// RetryLater follows the end of a search that had nothing to compare. The earlier version may still arrive, as when a job reads
// the header of each checkpoint before it loads them. The distance between searches doubles, so a file gets only a few.
func (s *Seen) RetryLater(began Progress) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.retryAt = &Progress{Own: began.Own + firstRetry<<s.retries, Others: began.Others + MinSize}
	s.retries++
}

// RetryIfDue lets the search begin again if the node has fetched enough since the last one.
func (s *Seen) RetryIfDue(now Progress) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.retryAt != nil && now.Own >= s.retryAt.Own && now.Others >= s.retryAt.Others {
		s.retryAt = nil
		s.searched = nil
	}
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
