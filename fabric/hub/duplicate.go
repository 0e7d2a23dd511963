package hub

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/internal/retry"
)

// A node's new session ends its old one, which is right after a crash. Two machines with copies of one data directory would
// end each other's sessions for ever, so the one that has the session keeps it for as long as it renews its lease.

var errDuplicate = errors.New("another machine runs with the same identity, as after cloning a disk; " +
	"stop one of them, and join it with an empty data directory and a new token")

// rivalry is the attempts to open a session for a node that has one.
type rivalry struct {
	began, asked fabric.Instant // the first and the last of a run of attempts
	refused      fabric.Instant // the last time, or 0
}

const (
	// rivalPause is the longest pause within a run of attempts.
	rivalPause = 10 * time.Second
	// duplicateMemory is how long after a refusal the status reports it.
	duplicateMemory = 5 * time.Minute
)

// AwaitTurn must come before Open for a node of another machine. If that node has a session which old does not continue,
// it waits until the session has fallen silent, and fails with Locked if it is still renewed a lease later. It returns the
// ticket for Open.
func (n *Namespace) AwaitTurn(ctx context.Context, node string, old namespace.Ticket) (namespace.Ticket, error) {
	if _, _, err := n.leading(ctx); err != nil {
		return old, err
	}
	for {
		ticket, ready, err := n.checkTurn(node, old)
		if ready || err != nil {
			return ticket, err
		}
		if !retry.Sleep(ctx, n.cfg.Tick) {
			return old, fabric.Unavailable
		}
	}
}

func (n *Namespace) checkTurn(node string, old namespace.Ticket) (_ namespace.Ticket, ready bool, _ error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	var holder *Session
	for _, s := range n.sessions { // a node has one at most
		if s.node == node && !s.standIn {
			holder = s
		}
	}
	if holder == nil {
		return old, true, nil
	}
	ticketIsCurrent := holder.epoch == old.Epoch || !holder.used // an unused epoch may be one whose ticket never arrived
	switch {
	case holder.id == old.Session && ticketIsCurrent:
		holder.rivalry = rivalry{}
		return old, true, nil
	case n.silentLocked(holder):
		return namespace.Ticket{}, true, nil // an outdated ticket must not continue what another process has used
	}
	now := n.deps.Boot()
	if holder.rivalry.began == 0 || now.Sub(holder.rivalry.asked) > rivalPause {
		holder.rivalry.began = now
	}
	holder.rivalry.asked = now
	if holder.lastRenewal.Sub(holder.rivalry.began) <= n.cfg.Rights.Lease { // a process that has ended may have late renewals
		return old, false, nil
	}
	if holder.rivalry.refused == 0 {
		n.deps.Slog.Error("two machines have the same identity; refusing the second", "node", node)
	}
	holder.rivalry.refused = now
	return old, false, &fabric.Error{Op: "open session", Code: fabric.Locked, Err: errDuplicate}
}

// Two copies of a running process, as after cloning a machine with its memory, have the same ticket. They show by taking the
// session's event stream from each other about once a second. One process replaces a stream only after it has broken.
const (
	maxTakeovers  = 10
	takeoverPause = 3 * time.Second // the longest within a run of them
)

// streamTakeovers is a run of event streams that have each replaced one whose caller was still waiting.
type streamTakeovers struct {
	current context.Context // of the newest stream, or nil
	last    fabric.Instant  // when that began
	count   int
}

// noteStreamLocked retires a session that two processes use. Both then ask for a new one, and AwaitTurn refuses the second.
func (s *Session) noteStreamLocked(ctx context.Context) {
	t := &s.takeovers
	now := s.n.deps.Boot()
	takesOver := t.current != nil && t.current.Err() == nil
	if !takesOver || now.Sub(t.last) > takeoverPause {
		t.count = 0
	}
	t.current = ctx
	t.last = now
	if takesOver {
		t.count++
	}
	if t.count == maxTakeovers {
		s.n.deps.Slog.Error("two processes use one session, as after cloning a running machine; ending it", "node", s.node)
		s.rivalry.refused = now
		s.n.stepLocked(rights.Retired{Session: s.id, Epoch: s.epoch})
	}
}

// duplicatesLocked returns the nodes for which a second machine was refused lately.
func (n *Namespace) duplicatesLocked() []string {
	nodes := map[string]bool{}
	for _, s := range n.sessions { // order does not matter: sorted below
		if at := s.rivalry.refused; at != 0 && n.deps.Boot().Sub(at) < duplicateMemory {
			nodes[s.node] = true
		}
	}
	return slices.Sorted(maps.Keys(nodes))
}
