package spokenode

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/system"
)

// This file keeps a namespace that does not open from holding back the others, and shows it in the status.

// sessionPatience is how long one namespace may wait for a session before the next has its turn. It outlasts the longest
// lease, because the hub may first have to expire an earlier session of this node.
const sessionPatience = 75 * time.Second

var errNoSession = errors.New("the hub opens no session")

// attachInTurn is attach with a limit on the wait for a session. The replay of the journal may take any time.
func (s *Node) attachInTurn(ctx context.Context, name string, generation uint64) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	connector := &sameNamespace{}
	defer time.AfterFunc(sessionPatience, func() {
		if connector.id.Load() == 0 {
			cancel(errNoSession)
		}
	}).Stop()
	err := s.attach(ctx, name, generation, connector)
	if err != nil && errors.Is(context.Cause(ctx), errNoSession) {
		return &fabric.Error{Op: "namespace " + name, Code: fabric.Unavailable, Err: errNoSession}
	}
	return err
}

// noteUnopenedLocked records since when each granted namespace has not been attached.
func (s *Node) noteUnopenedLocked(grants []system.Grant) {
	since := map[string]time.Time{}
	for _, g := range grants {
		if s.spokes[g.Namespace] == nil {
			since[g.Namespace] = cmp.Or(s.unopened[g.Namespace], time.Now())
		}
	}
	s.unopened = since
}

func (s *Node) describeUnopened(status *admin.Status, prefix string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(s.unopened)) {
		if waited := time.Since(s.unopened[name]); s.spokes[name] == nil {
			status.Waiting = append(status.Waiting, admin.Waiting{
				Namespace: prefix + name, For: "namespace " + prefix + name + " to open", Count: 1, Longest: waited, Stalled: waited,
			})
		}
	}
}
