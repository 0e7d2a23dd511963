package hub

import (
	"context"
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/hub/internal/starts"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/startlist"
	"github.com/spokefs/spokefs/internal/retry"
)

// StartStore keeps a namespace's start lists over a restart.
type StartStore interface {
	// Load returns what was saved last, or nothing.
	Load() ([]byte, error)
	// Save replaces it atomically.
	Save([]byte) error
}

const (
	// saveStartsEvery is how long a new list may be only in memory.
	saveStartsEvery = 10 * time.Second
	// maxStartCalls is how many calls may work on lists at once. An answer reads some thousands of records.
	maxStartCalls = 4
)

// startLists has the lists of a namespace. They are hints, so they are not in the log.
type startLists struct {
	calls chan struct{} // semaphore

	mu      sync.Mutex // guards the fields below
	library starts.Library
	unsaved bool
}

// beginStartCall is begin for a call that works on lists.
func (s *Session) beginStartCall(ctx context.Context) (end func(), err error) {
	endCall, err := s.begin(ctx)
	if err != nil {
		return nil, err
	}
	select {
	case s.n.starts.calls <- struct{}{}:
		return func() { <-s.n.starts.calls; endCall() }, nil
	case <-ctx.Done():
		endCall()
		return nil, fabric.Canceled
	}
}

// AddStart implements spoke.Hub.
func (s *Session) AddStart(ctx context.Context, l startlist.List) error {
	end, err := s.beginStartCall(ctx)
	if err != nil {
		return err
	}
	defer end()
	lists, prepared := &s.n.starts, starts.Prepare(namespace.SpokeOf(s.node), &l)
	lists.mu.Lock()
	defer lists.mu.Unlock()
	isNew := lists.library.Add(prepared)
	if isNew {
		lists.unsaved = true
	}
	return nil
}

// FindStart implements spoke.Hub.
func (s *Session) FindStart(ctx context.Context, q startlist.Query) (answer startlist.Answer, err error) {
	if len(q.Recent.Steps) > startlist.MaxRecent || len(q.Known) > startlist.MaxKnown || len(q.Groups) > fabric.MaxGroups {
		return answer, fabric.TooBig
	}
	end, err := s.beginStartCall(ctx)
	if err != nil {
		return answer, err
	}
	defer end()
	s.n.view(func(v kv.View) {
		reader := starts.NewReader(v, &q, namespace.GetAllowance(v, namespace.SpokeOf(s.node)).Limits)
		if match, ok := s.n.starts.find(&q, reader.Reads(&q.Recent)); ok {
			answer, err = reader.Answer(match)
		}
	})
	return answer, err
}

func (lists *startLists) find(q *startlist.Query, reads []startlist.Key) (starts.Match, bool) {
	lists.mu.Lock()
	defer lists.mu.Unlock()
	match, ok := lists.library.Find(q, reads)
	if ok {
		lists.library.Use(match.Stored)
	}
	return match, ok
}

// loadStarts restores the saved lists. After any fault the namespace begins without lists.
func (n *Namespace) loadStarts() {
	data, err := n.deps.Starts.Load()
	var library starts.Library
	if err == nil && len(data) > 0 {
		library, err = starts.Decode(data)
	}
	if err != nil {
		n.deps.Slog.Warn("saved start lists ignored", "err", err)
	}
	n.starts.mu.Lock()
	defer n.starts.mu.Unlock()
	n.starts.library = library
}

// runStartSaver saves new lists from time to time, and when ctx ends.
func (n *Namespace) runStartSaver(ctx context.Context) {
	for running := true; running; {
		running = retry.Sleep(ctx, saveStartsEvery)
		if data := n.starts.takeUnsaved(); data != nil {
			if err := n.deps.Starts.Save(data); err != nil {
				n.deps.Slog.Warn("saving the start lists failed", "err", err)
			}
		}
	}
}

// takeUnsaved returns all lists in their stored form, or nil if none is new since the last call.
func (lists *startLists) takeUnsaved() []byte {
	lists.mu.Lock()
	defer lists.mu.Unlock()
	if !lists.unsaved {
		return nil
	}
	lists.unsaved = false
	return lists.library.Encode()
}
