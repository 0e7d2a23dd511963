// Package logtest is the test suite for hub.Log, which both the seeded model and the real log must pass. It uses a
// state machine that records the order in which commands arrive.
package logtest

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/hub"
)

// Apply is what the log must call with each committed command, in order. Several commands may share an index.
type Apply func(index uint64, cmd []byte) (result []byte)

// System is a log under test, which must be the leader.
type System struct {
	Log hub.Log
	// Disturb makes the log lose its leadership and returns once it leads again, in a later term.
	Disturb func()
}

// Run runs the suite. start returns a new log that calls apply, and cleans up with t.Cleanup.
func Run(t *testing.T, start func(t *testing.T, apply Apply) System) {
	for name, test := range map[string]func(t *testing.T, s *suite){
		"order": order, "concurrent": concurrent, "barrier": barrier, "empty": empty,
		"leading": leading, "canceled": canceled, "unknown": unknown,
	} {
		t.Run(name, func(t *testing.T) {
			s := &suite{t: t, at: map[string]int{}}
			s.System = start(t, s.apply)
			test(t, s)
		})
	}
}

// suite is the state machine. A command's result is the position at which it was first applied.
type suite struct {
	System
	t *testing.T

	mu    sync.Mutex // guards all below
	last  uint64
	calls int
	at    map[string]int
}

func (s *suite) apply(index uint64, cmd []byte) []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	if index < s.last {
		s.t.Errorf("index %d came after %d", index, s.last)
	}
	s.last = index
	s.calls++
	at, ok := s.at[string(cmd)]
	if !ok {
		at = len(s.at) + 1
		s.at[string(cmd)] = at
	}
	return fmt.Appendf(nil, "%d:%s", at, cmd)
}

func (s *suite) applied(cmd string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.at[cmd] > 0
}

// send proposes until the outcome is known, as the contract of hub.Log has it.
func (s *suite) send(cmd string) (at int, err error) {
	for {
		res, err := s.Log.Propose(s.t.Context(), []byte(cmd))
		switch {
		case err == nil:
			var back string
			if n, err := fmt.Sscanf(string(res), "%d:%s", &at, &back); n != 2 || err != nil || back != cmd {
				return 0, fmt.Errorf("%q was answered %q", cmd, res)
			}
			return at, nil
		case errors.Is(err, fabric.Unknown), errors.Is(err, fabric.Unavailable):
		default:
			return 0, fmt.Errorf("propose: %w, which has neither Unknown nor Unavailable", err)
		}
	}
}

// order checks that sequential commands get their own results, in order.
func order(t *testing.T, s *suite) {
	last := 0
	for i := range 50 {
		at, err := s.send(fmt.Sprintf("c%d", i))
		if err != nil || at <= last {
			t.Fatalf("command %d came as %d after %d: %v", i, at, last, err)
		}
		last = at
	}
}

// concurrent checks that concurrent commands all get their own results.
func concurrent(t *testing.T, s *suite) {
	const workers, each = 16, 25
	var wg sync.WaitGroup
	seen := make(chan int, workers*each)
	for w := range workers {
		wg.Go(func() {
			last := 0
			for i := range each {
				at, err := s.send(fmt.Sprintf("w%d.%d", w, i))
				if err != nil || at <= last {
					t.Errorf("worker %d: %d after %d: %v", w, at, last, err)
					return
				}
				last = at
				seen <- at
			}
		})
	}
	wg.Wait()
	close(seen)
	places := map[int]bool{}
	for at := range seen {
		if places[at] {
			t.Errorf("place %d was given twice", at)
		}
		places[at] = true
	}
	if len(places) != workers*each {
		t.Errorf("%d results of %d", len(places), workers*each)
	}
}

// barrier checks that everything answered before a barrier is applied when it returns, also with many waiters.
func barrier(t *testing.T, s *suite) {
	var wg sync.WaitGroup
	for w := range 8 {
		wg.Go(func() {
			for i := range 20 {
				cmd := fmt.Sprintf("b%d.%d", w, i)
				if _, err := s.send(cmd); err != nil {
					t.Error(err)
					return
				}
				err := s.Log.Barrier(t.Context())
				for errors.Is(err, fabric.Unavailable) || errors.Is(err, fabric.Unknown) {
					err = s.Log.Barrier(t.Context())
				}
				if err != nil || !s.applied(cmd) {
					t.Errorf("after a barrier %q is not applied: %v", cmd, err)
				}
			}
		})
	}
	wg.Wait()
}

// empty checks that an idle log serves barriers, and that they are not commands.
func empty(t *testing.T, s *suite) {
	for range 3 {
		err := s.Log.Barrier(t.Context())
		for errors.Is(err, fabric.Unavailable) {
			err = s.Log.Barrier(t.Context())
		}
		if err != nil {
			t.Error(err)
		}
	}
	if s.calls != 0 {
		t.Errorf("barriers were applied as %d commands", s.calls)
	}
}

// leading checks that losing leadership closes the channel and starts a later term.
func leading(t *testing.T, s *suite) {
	term, ours, changed := s.Log.Leading()
	if term == 0 || !ours {
		t.Fatalf("term %d, ours %v", term, ours)
	}
	select {
	case <-changed:
		t.Fatal("the channel of the present term is closed")
	default:
	}
	s.Disturb()
	<-changed
	if again, ours, _ := s.Log.Leading(); again <= term || !ours {
		t.Errorf("term %d after %d, ours %v", again, term, ours)
	}
}

// canceled checks that a cancelled caller gets an error and that the log continues.
func canceled(t *testing.T, s *suite) {
	ctx, stop := context.WithCancel(t.Context())
	stop()
	if _, err := s.Log.Propose(ctx, []byte("never")); err == nil && !s.applied("never") {
		t.Error("a canceled proposal was answered and not applied")
	}
	if err := s.Log.Barrier(ctx); err == nil {
		t.Error("a canceled barrier succeeded")
	}
	if _, err := s.send("after"); err != nil {
		t.Error(err)
	}
}

// unknown checks that resending the same bytes across leader changes loses nothing.
func unknown(t *testing.T, s *suite) {
	const workers, each = 8, 30
	var wg sync.WaitGroup
	for w := range workers {
		wg.Go(func() {
			last := 0
			for i := range each {
				at, err := s.send(fmt.Sprintf("u%d.%d", w, i))
				if err != nil || at <= last {
					t.Errorf("worker %d: %d after %d: %v", w, at, last, err)
					return
				}
				last = at
			}
		})
	}
	for range 3 {
		s.Disturb()
	}
	wg.Wait()
	for w := range workers {
		for i := range each {
			if cmd := fmt.Sprintf("u%d.%d", w, i); !s.applied(cmd) {
				t.Errorf("%q was answered and is lost", cmd)
			}
		}
	}
}
