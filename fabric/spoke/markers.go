package spoke

import (
	"context"
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// Under durable=spoke, Sync returns from the journal if the hub has logged a dirty marker, which keeps other nodes from
// the inode even if the session is lost. Without a marker, Sync waits for the hub. See "Dirty markers" in
// docs/internals/coherence.md.

// dirtyMarkers holds the node's dirty markers by inode. Spoke.mu guards it.
type dirtyMarkers map[fabric.Ino]*dirtyMarker

// dirtyMarker is a marker that the hub has, or may have.
type dirtyMarker struct {
	session   *session // in which state was reached; in any other session the state is markerUnknown
	state     markerState
	hold      time.Duration
	lastUsed  fabric.Instant
	replaying bool // the journal has writes of the previous process that are not loaded yet
}

type markerState uint8

const (
	markerUnknown   markerState = iota // it may never have been logged, or an operator may have cleared it
	markerRequested                    // in session.toMark
	markerLogged
	markerClearing // in session.toClear
)

// stateIn returns the marker's state in a session. m may be nil.
func (m *dirtyMarker) stateIn(ss *session) markerState {
	if m == nil || m.session != ss {
		return markerUnknown
	}
	return m.state
}

// hasMarkerLocked reports whether the hub certainly has a marker for an inode.
func (s *Spoke) hasMarkerLocked(ino fabric.Ino) bool {
	return s.markers[ino].stateIn(s.sess) == markerLogged
}

// roomForMarkerLocked limits the markers, because a marked inode cannot be evicted.
func (s *Spoke) roomForMarkerLocked() bool { return len(s.markers) < s.cfg.Inodes/2 }

// markableLocked reports whether an inode is under W and its dirty data will be published rather than parked.
func (s *Spoke) markableLocked(ino fabric.Ino) bool {
	n := s.meta.inodes[ino]
	if n == nil || !n.stateValid || n.state.Partial || !s.exclusiveLocked(ino) {
		return false
	}
	f := n.file
	if f == nil {
		return true
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	doubtful := f.publishing != nil && f.publishing.Unheld // it may be refused, which parks the later writes too
	return !doubtful && !f.outlivedLockLocked(s.sess) && !f.needsReconcile && !f.replaying && s.sameContent(&n.state.Content, &f.base)
}

// setMarkerLocked tries to get a marker logged; hasMarkerLocked tells whether it succeeded. It releases s.mu while it
// waits.
func (s *Spoke) setMarkerLocked(ctx context.Context, ino fabric.Ino, hold time.Duration) error {
	if s.hasMarkerLocked(ino) {
		return nil
	}
	if err := s.drainToLocked(ctx, s.deferred.lastOf[ino]); err != nil { // the hub may not have the inode yet
		return err
	}
	ss := s.sess
	if s.markers[ino].stateIn(ss) == markerUnknown && s.roomForMarkerLocked() && s.markableLocked(ino) {
		s.markers[ino] = &dirtyMarker{session: ss, state: markerRequested, hold: hold, lastUsed: s.deps.Boot()}
		ss.toMark = append(ss.toMark, ino)
		s.deferred.wake()
	}
	return s.awaitLocked(ctx, func() bool { return s.markers[ino].stateIn(s.sess) != markerRequested || s.deferred.err != nil })
}

// clearMarkerLocked starts to clear an inode's marker if everything is published. It reports whether a reply about the
// marker is outstanding.
func (s *Spoke) clearMarkerLocked(ss *session, ino fabric.Ino) bool {
	m := s.markers[ino]
	if m == nil || m.replaying || ss != s.sess || s.dirty[ino] != nil || s.deferred.lastOf[ino] != 0 {
		return false
	}
	if state := m.stateIn(ss); state != markerRequested && state != markerClearing {
		m.session, m.state = ss, markerClearing
		ss.toClear = append(ss.toClear, ino)
		s.deferred.wake()
	}
	return true
}

// clearIdleMarkersLocked calls clearMarkerLocked for idle markers, and for those of earlier sessions, whose inodes the
// hub is holding.
func (s *Spoke) clearIdleMarkersLocked(ss *session, idle time.Duration) (waits bool) {
	now, before := s.deps.Boot(), len(ss.toClear)
	for ino, m := range s.markers {
		if m.stateIn(ss) == markerUnknown || now.Sub(m.lastUsed) >= idle {
			waits = s.clearMarkerLocked(ss, ino) || waits
		}
	}
	slices.Sort(ss.toClear[before:]) // keeps the simulation deterministic
	return waits
}

// clearAllMarkers clears the markers of everything that is published, before the session is closed.
func (s *Spoke) clearAllMarkers(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.awaitLocked(ctx, func() bool { return s.deferred.err != nil || !s.clearIdleMarkersLocked(s.sess, 0) }); err != nil {
		return err
	}
	return s.deferred.err
}

// markersPerOp limits the inodes in one op about markers.
const markersPerOp = 4096

// requests returns ops for the oldest marker changes that the hub does not have.
func (markers dirtyMarkers) requests(ss *session) (ops []namespace.Op) {
	if len(ss.toMark) > 0 {
		op := &namespace.MarkDirty{Hold: markers[ss.toMark[0]].hold}
		for _, ino := range ss.toMark {
			if len(op.Inos) == markersPerOp || markers[ino].hold != op.Hold {
				break
			}
			op.Inos = append(op.Inos, ino)
		}
		ops = append(ops, op)
	}
	if n := min(len(ss.toClear), markersPerOp); n > 0 {
		ops = append(ops, &namespace.MarkClean{Inos: slices.Clone(ss.toClear[:n])})
	}
	return ops
}

// applySet records the reply to a MarkDirty.
func (markers dirtyMarkers) applySet(ss *session, inos []fabric.Ino, ok bool) {
	ss.toMark = ss.toMark[len(inos):]
	for _, ino := range inos {
		switch m := markers[ino]; {
		case m.stateIn(ss) != markerRequested:
		case ok:
			m.state = markerLogged
		default:
			m.state = markerUnknown
		}
	}
}

// applyCleared records the reply to a MarkClean.
func (markers dirtyMarkers) applyCleared(ss *session, inos []fabric.Ino) {
	ss.toClear = ss.toClear[len(inos):]
	for _, ino := range inos {
		if markers[ino].stateIn(ss) == markerClearing {
			delete(markers, ino)
		}
	}
}

// syncJournalBefore syncs the journal if ops set or clear a marker, or change a marked file. A replay applies a marked
// file's journal over whatever the hub has, so the hub must never be ahead of the journal or its copy.
func (s *Spoke) syncJournalBefore(ops []namespace.Op) error {
	s.mu.Lock()
	needed := len(s.markers) > 0 && slices.ContainsFunc(ops, func(op namespace.Op) bool {
		switch o := op.(type) {
		case *namespace.MarkDirty, *namespace.MarkClean:
			return true
		case *namespace.Publish:
			return s.markers[o.Ino] != nil
		case *namespace.Clone:
			return s.markers[o.Dst] != nil
		case *namespace.SetAttr:
			return s.markers[o.Ino] != nil
		}
		return false
	})
	s.mu.Unlock()
	if !needed {
		return nil
	}
	_, err := s.syncJournal(s.ctx)
	return err
}

// hubHasMarker asks the hub whether a file has this node's marker. If so, no other node has changed the file, and any
// difference comes from one of our own publishes whose reply was lost.
func (s *Spoke) hubHasMarker(ctx context.Context, ino fabric.Ino) (bool, error) {
	s.mu.Lock()
	may := s.markers[ino] != nil
	s.mu.Unlock()
	if !may {
		return false, nil
	}
	return s.keepMarkers(ctx, &namespace.KeepMarks{First: ino, Last: ino, Keep: []fabric.Ino{ino}})
}

// keepMarkers sends op and reports whether any marker remains.
func (s *Spoke) keepMarkers(ctx context.Context, op *namespace.KeepMarks) (bool, error) {
	return callHub(ctx, s.strict(), func(_ context.Context, ss *session) (bool, error) {
		res, err := s.sendOnPublishSlot(ss, op.First, op)
		return res.Number > 0, err
	})
}

// replayMarkers clears the markers of earlier processes, except for files that have writes in the journal.
func (s *Spoke) replayMarkers(ctx context.Context, todo []*recoveredFile) error {
	var dirty []fabric.Ino
	for _, u := range todo {
		dirty = append(dirty, u.ino)
	}
	slices.Sort(dirty)
	for first, more := fabric.Ino(0), !s.info.ReadOnly; more; {
		op := &namespace.KeepMarks{First: first, Last: ^fabric.Ino(0), Keep: dirty}
		if more = len(dirty) > markersPerOp; more {
			op.Keep, dirty = dirty[:markersPerOp], dirty[markersPerOp:]
			first, op.Last = dirty[0], dirty[0]-1
		}
		some, err := s.keepMarkers(ctx, op)
		if err != nil {
			return err
		}
		if some {
			s.mu.Lock()
			for _, ino := range op.Keep {
				s.markers[ino] = &dirtyMarker{replaying: true}
			}
			s.mu.Unlock()
		}
	}
	return nil
}

// endMarkerReplayLocked allows a marker of an earlier process to be cleared once its file is clean.
func (s *Spoke) endMarkerReplayLocked(ino fabric.Ino) {
	if m := s.markers[ino]; m != nil {
		m.replaying = false
		s.deferred.wake()
	}
}
