package spoke

import (
	"context"
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// This file is durable=spoke (A26): Sync returns from the journal if the hub has logged a dirty mark, which keeps
// other nodes from the inode whatever becomes of the session. Where there is no mark to be had, Sync waits for
// the hub, which promises more.

// dirtyMarkers holds the node's dirty markers by inode. Spoke.mu guards it.
type dirtyMarkers map[fabric.Ino]*dirtyMarker

// dirtyMarker is a dirty mark that the hub has, or may have. Spoke.mu guards it.
type dirtyMarker struct {
	session   *session // in which state was reached; in any other it is markerUnknown
	state     markerState
	hold      time.Duration
	lastUsed  fabric.Instant
	replaying bool // the journal has writes of the last run that are not taken up yet
}

type markerState uint8

const (
	markerUnknown   markerState = iota // it may never have been logged, or an operator may have ended it
	markerRequested                    // in session.toMark
	markerLogged
	markerClearing // in session.toClear
)

// stateIn gives the state of a mark, which may be nil, in a session.
func (m *dirtyMarker) stateIn(ss *session) markerState {
	if m == nil || m.session != ss {
		return markerUnknown
	}
	return m.state
}

// hasMarkerLocked says whether an inode has a mark for sure. mu is held.
func (s *Spoke) hasMarkerLocked(ino fabric.Ino) bool {
	return s.markers[ino].stateIn(s.sess) == markerLogged
}

// roomForMarkerLocked says whether there is room for another mark: its inode cannot be forgotten. mu is held.
func (s *Spoke) roomForMarkerLocked() bool { return len(s.markers) < s.cfg.Inodes/2 }

// markableLocked says whether an inode is under W, and what is dirty of it will be published as it is. mu is held.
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
	doubtful := f.publishing != nil && f.publishing.Unheld // it may be refused, and what was written since parked with it
	return !doubtful && !f.lockLost && !f.needsReconcile && !f.replaying && s.sameContent(&n.state.Content, &f.base)
}

// setMarkerLocked tries to have a mark logged; hasMarkerLocked tells whether it is. mu is held, but for the waiting.
func (s *Spoke) setMarkerLocked(ctx context.Context, ino fabric.Ino, hold time.Duration) error {
	if s.hasMarkerLocked(ino) {
		return nil
	}
	if err := s.drainToLocked(ctx, s.deferred.lastOf[ino]); err != nil { // the hub may not have the inode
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

// clearMarkerLocked begins to end an inode's mark if all of it is published, and says whether an answer of the hub about
// the mark is to come. mu is held.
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

// clearIdleMarkersLocked is clearMarkerLocked for the marks that were not needed for a while, and for those of earlier sessions:
// their inodes are held. mu is held.
func (s *Spoke) clearIdleMarkersLocked(ss *session, idle time.Duration) (waits bool) {
	now, before := s.deps.Boot(), len(ss.toClear)
	for ino, m := range s.markers {
		if m.stateIn(ss) == markerUnknown || now.Sub(m.lastUsed) >= idle {
			waits = s.clearMarkerLocked(ss, ino) || waits
		}
	}
	slices.Sort(ss.toClear[before:]) // one history for one seed
	return waits
}

// clearAllMarkers ends the marks of all that is published, before the session is closed.
func (s *Spoke) clearAllMarkers(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.awaitLocked(ctx, func() bool { return s.deferred.err != nil || !s.clearIdleMarkersLocked(s.sess, 0) }); err != nil {
		return err
	}
	return s.deferred.err
}

// markersPerOp bounds the inodes of one op about marks.
const markersPerOp = 4096

// requests gives ops for the oldest changes of marks that the hub does not have. mu is held.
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

// applySet takes the answer to a MarkDirty. mu is held.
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

// applyCleared takes the answer to a MarkClean. mu is held.
func (markers dirtyMarkers) applyCleared(ss *session, inos []fabric.Ino) {
	ss.toClear = ss.toClear[len(inos):]
	for _, ino := range inos {
		if markers[ino].stateIn(ss) == markerClearing {
			delete(markers, ino)
		}
	}
}

// syncJournalBefore syncs the journal before a command that begins or ends a mark, or changes a marked file. Under a
// mark a replay lays the journal over whatever the hub has: so the hub must never be ahead of it.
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
	return s.journal.Sync()
}

// hubHasMarker asks the hub whether a file has this node's mark. Then nobody else has changed it, and where it is
// not what it was, that is a publish of this node whose answer was lost.
func (s *Spoke) hubHasMarker(ctx context.Context, ino fabric.Ino) (bool, error) {
	s.mu.Lock()
	may := s.markers[ino] != nil
	s.mu.Unlock()
	if !may {
		return false, nil
	}
	return s.keepMarkers(ctx, &namespace.KeepMarks{First: ino, Last: ino, Keep: []fabric.Ino{ino}})
}

// keepMarkers sends op, and says whether it has left any mark.
func (s *Spoke) keepMarkers(ctx context.Context, op *namespace.KeepMarks) (bool, error) {
	return callHub(ctx, s.strict(), func(_ context.Context, ss *session) (bool, error) {
		res, err := s.sendOnPublishSlot(ss, op.First, op)
		return res.Number > 0, err
	})
}

// replayMarkers ends the marks of earlier runs, but for those of files with writes in the journal.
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

// endMarkerReplayLocked lets a mark of an earlier run end when its file is clean. mu is held.
func (s *Spoke) endMarkerReplayLocked(ino fabric.Ino) {
	if m := s.markers[ino]; m != nil {
		m.replaying = false
		s.deferred.wake()
	}
}
