// Package waits records what a process is waiting for, so that its status can name a stall whose cause nobody foresaw.
package waits

import (
	"container/list"
	"maps"
	"slices"
	"sync"
	"time"
)

// Set has the waits in progress. The zero value is empty, and it is safe for concurrent use.
type Set struct {
	mu    sync.Mutex // guards kinds and their fields
	kinds map[string]*kind
}

// kind has the waits for one thing.
type kind struct {
	began     list.List // of time.Time, the oldest first
	lastEnded time.Time
}

// Wait is one wait in progress. The zero value is none.
type Wait struct {
	set   *Set
	kind  *kind
	entry *list.Element
}

// Begin starts a wait. what comes from a fixed list, and completes the sentence "It waits for ...".
func (s *Set) Begin(what string) Wait {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.kinds == nil {
		s.kinds = map[string]*kind{}
	}
	if s.kinds[what] == nil {
		s.kinds[what] = &kind{}
	}
	k := s.kinds[what]
	return Wait{s, k, k.began.PushBack(time.Now())}
}

// Begun reports whether w came from Begin.
func (w Wait) Begun() bool { return w.set != nil }

// End ends the wait, if it has begun.
func (w Wait) End() { w.end(true) }

// Abandon ends a wait whose caller has given up. Unlike End, that is no sign of progress.
func (w Wait) Abandon() { w.end(false) }

func (w Wait) end(progress bool) {
	if !w.Begun() {
		return
	}
	w.set.mu.Lock()
	defer w.set.mu.Unlock()
	w.kind.began.Remove(w.entry)
	if progress {
		w.kind.lastEnded = time.Now()
	}
}

// Summary describes the waits for one thing.
type Summary struct {
	For     string
	Count   int
	Longest time.Duration
	Stalled time.Duration // how long there have been waits of which none has ended
}

// List summarizes the waits in progress, sorted by what they wait for.
func (s *Set) List() (all []Summary) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, what := range slices.Sorted(maps.Keys(s.kinds)) {
		if k := s.kinds[what]; k.began.Len() > 0 {
			longest := time.Since(k.began.Front().Value.(time.Time))
			all = append(all, Summary{what, k.began.Len(), longest, min(longest, time.Since(k.lastEnded))})
		}
	}
	return all
}
