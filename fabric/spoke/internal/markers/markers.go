// Package markers has a node's record of its dirty markers at the hub. A marker keeps other nodes from an inode even if the
// session is lost, so that a sync can return from the journal. See "Dirty markers" in docs/internals/coherence.md.
//
// The invariant: the table has every marker that the hub may have, and calls one logged only if the hub has confirmed it in the
// session that asks. The package does no I/O, and a Table is not safe for concurrent use.
package markers

import (
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric"
)

// State is what one session knows of a marker.
type State uint8

// The states, in their order.
const (
	Unknown   State = iota // there is none, it may never have been logged, or an operator may have cleared it
	Requested              // the hub's reply is outstanding
	Logged
	Clearing // the hub's reply is outstanding
)

// Session has the changes that one session is yet to send. Its address identifies the session.
type Session struct {
	History         uint64 // of the hub
	toMark, toClear []fabric.Ino
}

type marker struct {
	session   *Session // in which state was reached
	state     State
	hold      time.Duration
	lastUsed  fabric.Instant
	promised  bool
	replaying bool
}

// Table has the markers of one namespace.
type Table struct {
	limit   int
	markers map[fabric.Ino]*marker
	sweep   sweep
}

// New returns an empty table with room for limit markers.
func New(limit int) *Table { return &Table{limit: limit, markers: map[fabric.Ino]*marker{}} }

// Len returns the number of markers that the hub may have.
func (t *Table) Len() int { return len(t.markers) }

// HasRoom reports whether a marker may be requested. They are limited because a marked inode cannot be evicted.
func (t *Table) HasRoom() bool { return len(t.markers) < t.limit }

// Inodes returns the inodes that may have a marker, in any order.
func (t *Table) Inodes() iter.Seq[fabric.Ino] { return maps.Keys(t.markers) }

// MayHave reports whether the hub may have a marker for an inode.
func (t *Table) MayHave(ino fabric.Ino) bool { return t.markers[ino] != nil }

// State returns what a session knows of an inode's marker.
func (t *Table) State(ss *Session, ino fabric.Ino) State {
	m := t.markers[ino]
	if m == nil || m.session != ss {
		return Unknown
	}
	return m.state
}

// IsChanging reports whether a session waits for a reply about an inode's marker.
func (t *Table) IsChanging(ss *Session, ino fabric.Ino) bool {
	state := t.State(ss, ino)
	return state == Requested || state == Clearing
}

// IsPromised reports whether the hub has accepted a promise of a file.
func (t *Table) IsPromised(ino fabric.Ino) bool { return t.MayHave(ino) && t.markers[ino].promised }

// IsReplaying reports whether a marker protects writes of the previous process that are not loaded yet. It must not be cleared.
func (t *Table) IsReplaying(ino fabric.Ino) bool { return t.MayHave(ino) && t.markers[ino].replaying }

// Request queues the request for a marker whose state is Unknown.
func (t *Table) Request(ss *Session, ino fabric.Ino, hold time.Duration, now fabric.Instant) {
	t.markers[ino] = &marker{session: ss, state: Requested, hold: hold, lastUsed: now}
	ss.toMark = append(ss.toMark, ino)
}

// Inherit gives a new inode the marker of its directory, as the hub will when it applies the create.
func (t *Table) Inherit(ss *Session, ino fabric.Ino) {
	t.markers[ino] = &marker{session: ss, state: Logged}
}

// BeginPromise records that a promise is being sent, which sets the file's marker too.
func (t *Table) BeginPromise(ss *Session, ino fabric.Ino, hold time.Duration, now fabric.Instant, replaying bool) {
	if t.State(ss, ino) == Unknown {
		t.markers[ino] = &marker{session: ss, state: Requested, hold: hold, lastUsed: now, replaying: replaying}
	}
}

// FinishPromise records the hub's answer to a promise.
func (t *Table) FinishPromise(ss *Session, ino fabric.Ino, accepted bool) {
	t.noteAnswer(ss, ino, accepted)
	if accepted && t.MayHave(ino) {
		t.markers[ino].promised = true
	}
}

func (t *Table) noteAnswer(ss *Session, ino fabric.Ino, logged bool) {
	switch {
	case t.State(ss, ino) != Requested:
	case logged:
		t.markers[ino].state = Logged
	default:
		t.markers[ino].state = Unknown
	}
}

// NoteUse restarts the idle time of an inode's marker, if it has one.
func (t *Table) NoteUse(ino fabric.Ino, now fabric.Instant) {
	if m := t.markers[ino]; m != nil {
		m.lastUsed = now
	}
}

// Idle returns, in ascending order, the inodes whose markers have not been used for some time. It adds those of earlier
// sessions, because the hub keeps other nodes from them.
func (t *Table) Idle(ss *Session, now fabric.Instant, idle time.Duration) (inos []fabric.Ino) {
	for ino, m := range t.markers {
		if t.State(ss, ino) == Unknown || now.Sub(m.lastUsed) >= idle {
			inos = append(inos, ino)
		}
	}
	slices.Sort(inos)
	return inos
}

// Clear queues the clearing of a marker that is not changing. The caller has checked that all of the inode is published.
func (t *Table) Clear(ss *Session, ino fabric.Ino) {
	m := t.markers[ino]
	m.session = ss
	m.state = Clearing
	ss.toClear = append(ss.toClear, ino)
}

// Recover records that the hub may have markers of the previous process.
func (t *Table) Recover(inos []fabric.Ino) {
	for _, ino := range inos {
		t.markers[ino] = &marker{replaying: true}
	}
}

// EndReplay records that the writes under a marker of the previous process are loaded or dropped.
func (t *Table) EndReplay(ino fabric.Ino) {
	if m := t.markers[ino]; m != nil {
		m.replaying = false
	}
}
