package journal

import (
	"slices"
	"sync"
)

// Limit bounds the bytes of unfinished records in several journals together. Half of it is reserved for
// the journals in equal shares, so a namespace that cannot flush does not stop the writers of the others.
type Limit struct {
	bytes int64

	mu     sync.Mutex // taken after Journal.mu
	shares []*share
}

// NewLimit returns a limit of so many bytes.
func NewLimit(bytes int64) *Limit { return &Limit{bytes: bytes} }

// share is one journal's part of a Limit. A nil share is unlimited.
type share struct {
	limit *Limit
	live  int64
}

// join adds a journal. What it already holds counts even if that exceeds the limit.
func (l *Limit) join(live int64) *share {
	if l == nil {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	s := &share{limit: l, live: live}
	l.shares = append(l.shares, s)
	return s
}

// take adds n bytes to the share and reports whether they fit.
func (s *share) take(n int64) bool {
	if s == nil {
		return true
	}
	l := s.limit
	l.mu.Lock()
	defer l.mu.Unlock()
	reserved := l.bytes / int64(2*max(len(l.shares), 1))
	total := s.live + n
	for _, other := range l.shares {
		switch {
		case other == s:
		case s.live+n <= reserved || s.live == 0: // one record must fit however small the shares are
			total += other.live
		default:
			total += max(other.live, reserved)
		}
	}
	if total > l.bytes {
		return false
	}
	s.live += n
	return true
}

func (s *share) give(n int64) {
	if s == nil {
		return
	}
	s.limit.mu.Lock()
	defer s.limit.mu.Unlock()
	s.live -= n
}

func (s *share) leave() {
	if s == nil {
		return
	}
	l := s.limit
	l.mu.Lock()
	defer l.mu.Unlock()
	l.shares = slices.DeleteFunc(l.shares, func(other *share) bool { return other == s })
}
