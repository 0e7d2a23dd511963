package meta

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/oplog"
)

// Under durable=spoke, Sync returns from the journal if the hub has logged a dirty marker, which keeps other nodes from
// the inode even if the session is lost. Without a marker, Sync waits for the hub. A marker is cleared only when everything of
// its inode is published, and the node keeps W until then. Batches carry the changes. See "Dirty markers" in
// docs/design/coherence.md.

// dirtyMarker is a marker that the hub has, or may have.
type dirtyMarker struct {
	session   *Session // in which state was reached; in any other session the state is markerUnknown
	state     markerState
	hold      time.Duration
	lastUsed  fabric.Instant
	promised  bool // the hub has accepted a promise of the file
	replaying bool // the journal has writes of the previous process that are not loaded yet
}

type markerState uint8

const (
	markerUnknown   markerState = iota // it may never have been logged, or an operator may have cleared it
	markerRequested                    // in Session.toMark
	markerLogged
	markerClearing // in Session.toClear
)

// stateIn returns the marker's state in a session. m may be nil.
func (m *dirtyMarker) stateIn(ss *Session) markerState {
	if m == nil || m.session != ss {
		return markerUnknown
	}
	return m.state
}

// hasMarkerLocked reports whether the hub certainly has a marker for an inode.
func (c *Cache) hasMarkerLocked(ino fabric.Ino) bool {
	return c.markers[ino].stateIn(c.sess) == markerLogged
}

// mayAddMarkerLocked limits the markers, because a marked inode cannot be evicted.
func (c *Cache) mayAddMarkerLocked() bool { return len(c.markers) < c.cfg.Inodes/2 }

// hasPendingLocked reports whether an inode has deferred ops or a dirty marker, in which case the node must keep W.
func (c *Cache) hasPendingLocked(ino fabric.Ino) bool {
	return c.ops.LastOf(ino) != 0 || c.markers[ino] != nil
}

// markableLocked reports whether an inode is under W and its dirty data will be published rather than parked.
func (c *Cache) markableLocked(ino fabric.Ino) bool {
	n := c.table.inodes[ino]
	if n == nil || !n.valid() || n.state.Partial || !c.exclusiveLocked(ino) {
		return false
	}
	return n.file == nil || !n.file.PublishingWithoutW() && n.file.WillBePublished(c.standingLocked(c.sess, n.file))
}

// awaitMarkerLocked tries to get a marker logged; hasMarkerLocked tells whether it succeeded.
func (c *Cache) awaitMarkerLocked(ctx context.Context, ino fabric.Ino, hold time.Duration) error {
	if c.hasMarkerLocked(ino) {
		return nil
	}
	if err := c.awaitDeferredLocked(ctx, c.opsOfLocked(ino)); err != nil { // the hub may not have the inode yet
		return err
	}
	ss := c.sess
	if c.markers[ino].stateIn(ss) == markerUnknown && c.mayAddMarkerLocked() && c.markableLocked(ino) {
		c.markers[ino] = &dirtyMarker{session: ss, state: markerRequested, hold: hold, lastUsed: c.env.Now()}
		ss.toMark = append(ss.toMark, ino)
		c.ops.Wake()
	}
	return c.mu.Await(ctx, c.env, func() bool { return c.markers[ino].stateIn(c.sess) != markerRequested || c.opsErr != nil })
}

// Protect makes sure that no other node can change what some deferred ops and a file's writes rely on. It waits for the
// ops that no marker covers, and gets a marker for the file. ok is false if the writes must go to the hub instead.
func (c *Cache) Protect(ctx context.Context, ino fabric.Ino, ops oplog.Point, hold time.Duration) (ok bool, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	ss := c.sess
	if err := c.awaitDeferredLocked(ctx, c.ops.Unprotected(ops)); err != nil {
		return false, err
	}
	if c.unpublished[ino] != nil {
		if err := c.awaitMarkerLocked(ctx, ino, hold); err != nil || !c.hasMarkerLocked(ino) || !c.markableLocked(ino) {
			return false, err
		}
		c.noteUseLocked(ino, c.env.Now())
	}
	return ss.Ctx.Err() == nil && c.env.Now() < ss.rights.Until(), nil // without a lease the markers may be gone
}

// MayHaveMarker reports whether the hub may have this node's marker for an inode.
func (c *Cache) MayHaveMarker(ino fabric.Ino) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.markers[ino] != nil
}

// clearMarkerLocked starts to clear an inode's marker if everything is published. It reports whether a reply about the
// marker is outstanding.
func (c *Cache) clearMarkerLocked(ss *Session, ino fabric.Ino) bool {
	m := c.markers[ino]
	if m == nil || m.replaying || ss != c.sess || c.unpublished[ino] != nil || c.ops.LastOf(ino) != 0 {
		return false
	}
	if state := m.stateIn(ss); state != markerRequested && state != markerClearing {
		m.session = ss
		m.state = markerClearing
		ss.toClear = append(ss.toClear, ino)
		c.ops.Wake()
	}
	return true
}

// clearIdleMarkersLocked calls clearMarkerLocked for idle markers, and for those of earlier sessions, whose inodes the
// hub is holding.
func (c *Cache) clearIdleMarkersLocked(ss *Session, idle time.Duration) (waits bool) {
	now := c.env.Now()
	before := len(ss.toClear)
	for ino, m := range c.markers {
		if m.stateIn(ss) == markerUnknown || now.Sub(m.lastUsed) >= idle {
			waits = c.clearMarkerLocked(ss, ino) || waits
		}
	}
	slices.Sort(ss.toClear[before:]) // keeps the simulation deterministic
	return waits
}

// ClearMarkers clears the markers of everything that is published, before the session is closed.
func (c *Cache) ClearMarkers(ctx context.Context) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.mu.Await(ctx, c.env, func() bool { return c.opsErr != nil || !c.clearIdleMarkersLocked(c.sess, 0) }); err != nil {
		return err
	}
	return c.opsErr
}

// markersPerOp limits the inodes in one op about markers.
const markersPerOp = 4096

// markerRequestsLocked returns ops for the oldest marker changes that the hub does not have.
func (c *Cache) markerRequestsLocked(ss *Session) (ops []namespace.Op) {
	if len(ss.toMark) > 0 {
		op := &namespace.MarkDirty{Hold: c.markers[ss.toMark[0]].hold}
		for _, ino := range ss.toMark {
			if len(op.Inos) == markersPerOp || c.markers[ino].hold != op.Hold {
				break
			}
			op.Inos = append(op.Inos, ino)
		}
		ops = append(ops, op)
	}
	if n := min(len(ss.toClear), markersPerOp); n > 0 {
		ops = append(ops, &namespace.MarkClean{Inos: slices.Clone(ss.toClear[:n])})
	}
	if c.sweep.history != 0 && c.sweep.history == ss.History {
		ops = append(ops, KeepOnly(slices.Sorted(maps.Keys(c.markers)), c.sweep.next))
	}
	return ops
}

// applyMarkedLocked records the reply to a MarkDirty.
func (c *Cache) applyMarkedLocked(ss *Session, inos []fabric.Ino, ok bool) {
	ss.toMark = ss.toMark[len(inos):]
	for _, ino := range inos {
		c.noteMarkedLocked(ss, ino, ok)
	}
}

// noteMarkedLocked records whether the hub has logged a requested marker.
func (c *Cache) noteMarkedLocked(ss *Session, ino fabric.Ino, ok bool) {
	switch m := c.markers[ino]; {
	case m.stateIn(ss) != markerRequested:
	case ok:
		m.state = markerLogged
	default:
		m.state = markerUnknown
	}
}

// applyClearedLocked records the reply to a MarkClean.
func (c *Cache) applyClearedLocked(ss *Session, inos []fabric.Ino) {
	ss.toClear = ss.toClear[len(inos):]
	for _, ino := range inos {
		if c.markers[ino].stateIn(ss) == markerClearing {
			delete(c.markers, ino)
		}
	}
}

// KeepOnly returns an op that clears this node's markers from the inode first on, except those in keep, which is sorted.
// If keep is long, the op ends before the last inode, and another must follow.
func KeepOnly(keep []fabric.Ino, first fabric.Ino) *namespace.KeepMarks {
	from, _ := slices.BinarySearch(keep, first)
	op := &namespace.KeepMarks{First: first, Last: LastIno, Keep: keep[from:]}
	if len(op.Keep) > markersPerOp {
		op.Last = op.Keep[markersPerOp] - 1
		op.Keep = op.Keep[:markersPerOp]
	}
	return op
}

// LastIno ends the last op of KeepOnly.
const LastIno = ^fabric.Ino(0)

// NeedsJournalSync reports whether ops set or clear a marker, or change a marked file. A replay applies a marked file's journal
// over whatever the hub has, so the hub must never be ahead of the journal or its copy.
func (c *Cache) NeedsJournalSync(ops []namespace.Op) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.markers) > 0 && slices.ContainsFunc(ops, func(op namespace.Op) bool {
		switch o := op.(type) {
		case *namespace.MarkDirty, *namespace.MarkClean:
			return true
		case *namespace.Ordered:
			return len(o.Promises) > 0
		case *namespace.Publish:
			return c.markers[o.Ino] != nil
		case *namespace.Clone:
			return c.markers[o.Dst] != nil
		case *namespace.SetAttr:
			return c.markers[o.Ino] != nil
		}
		return false
	})
}

// markerSweep is the progress of clearing the dirty markers that a restore has brought back. The node has forgotten them, so
// their files would be held for good.
type markerSweep struct {
	history uint64 // of the restored hub; 0 if there is nothing to clear
	next    fabric.Ino
}

// applySweptLocked records the reply to one op of a sweep.
func (c *Cache) applySweptLocked(ss *Session, op *namespace.KeepMarks) {
	switch {
	case c.sweep.history != ss.History: // the hub has been restored again
	case op.Last == LastIno:
		c.sweep = markerSweep{}
	default:
		c.sweep.next = op.Last + 1
	}
}
