package spoke

import (
	"context"
	"slices"
	"time"

	"github.com/spokefs/spokefs/cache/journal"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// This file is durable=spoke (A26): Sync returns from the journal if the hub has logged a dirty mark, which keeps
// other nodes from the inode whatever becomes of the session. Where there is no mark to be had, Sync waits for
// the hub, which promises more.

// mark is a dirty mark that the hub has, or may have. Spoke.mu guards it.
type mark struct {
	under  *session // in which state was reached; in any other it is markUnsure
	state  markState
	hold   time.Duration
	used   fabric.Instant
	replay bool // the journal has writes of the last run that are not taken up yet
}

type markState uint8

const (
	markUnsure markState = iota // it may never have been logged, or an operator may have ended it
	markAsked                   // in session.toMark
	markLogged
	markEnding // in session.toClean
)

// in gives the state of a mark, which may be nil, in a session.
func (m *mark) in(ss *session) markState {
	if m == nil || m.under != ss {
		return markUnsure
	}
	return m.state
}

// isMarked says whether an inode has a mark for sure. mu is held.
func (s *Spoke) isMarked(ino fabric.Ino) bool { return s.marks[ino].in(s.sess) == markLogged }

// mayMark says whether there is room for another mark: its inode cannot be forgotten. mu is held.
func (s *Spoke) mayMark() bool { return len(s.marks) < s.cfg.Inodes/2 }

// durableHere says whether the journal is durable enough for the caller.
func (v *view) durableHere() bool {
	return v.p.policy.DurableAtSpoke && v.who.Commit != fabric.CommitHub
}

// commit makes all steps so far, and what is written to a file (0: none), as durable as the caller needs.
func (v *view) commit(ctx context.Context, ino fabric.Ino) error {
	s := v.s
	if v.durableHere() {
		if ok, err := s.commitHere(ctx, ino, v.p.policy.HoldMax); ok || err != nil {
			return err
		}
	}
	s.mu.Lock()
	tail := s.backlog.tail
	s.backlog.hurry(tail) // they travel while the file is uploaded
	s.mu.Unlock()
	if err := s.sync(ctx, ino); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.drainTo(ctx, tail)
}

// commitHere is commit by the journal; ok is false if that is not enough.
func (s *Spoke) commitHere(ctx context.Context, ino fabric.Ino, hold time.Duration) (ok bool, err error) {
	if s.promise(ino) != nil {
		return false, nil // the hub does not need room in the journal
	}
	if err := s.jrn.Sync(); err != nil {
		return false, &fabric.Error{Op: "sync", Ino: ino, Code: storageCode(err), Err: err}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	ss := s.sess
	if err := s.drainTo(ctx, s.backlog.uncovered); err != nil {
		return false, err
	}
	if s.dirty[ino] != nil {
		if err := s.markDirty(ctx, ino, hold); err != nil || !s.isMarked(ino) || !s.markable(ino) {
			return false, err
		}
		s.inUse(ino, s.deps.Boot())
	}
	return ss.ctx.Err() == nil && s.deps.Boot() < ss.held.Until(), nil // else the marks may be gone (A7)
}

// promise notes that what a file has now is about to be acknowledged: from here on it is parked rather than
// dropped, even if the file is gone.
func (s *Spoke) promise(ino fabric.Ino) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := s.dirty[ino]
	if n == nil || n.state.Nlink == 0 {
		return nil
	}
	f := n.file
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.promised == f.seq {
		return nil
	}
	_, _, err := s.jrn.Append(journal.Record{Type: journal.Promised, Ino: ino, Seq: f.seq}, nil)
	if err == nil {
		f.promised = f.seq
	}
	return err
}

// hasPromised says whether some of what is not published was acknowledged.
func (f *file) hasPromised() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.places) > 0 && f.places[0].seq <= f.promised
}

// markable says whether an inode is under W, and what is dirty of it will be published as it is. mu is held.
func (s *Spoke) markable(ino fabric.Ino) bool {
	n := s.inodes[ino]
	if n == nil || !n.known || n.state.Partial || !s.exclusive(ino) {
		return false
	}
	f := n.file
	if f == nil {
		return true
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	doubtful := f.out != nil && f.out.Unheld // it may be refused, and what was written since parked with it
	return !doubtful && !f.fenced && !f.adrift && !f.unsettled && s.sameContent(&n.state.Content, &f.base)
}

// markDirty tries to have a mark logged; isMarked tells whether it is. mu is held, but for the waiting.
func (s *Spoke) markDirty(ctx context.Context, ino fabric.Ino, hold time.Duration) error {
	if s.isMarked(ino) {
		return nil
	}
	if err := s.drainTo(ctx, s.backlog.last[ino]); err != nil { // the hub may not have the inode
		return err
	}
	ss := s.sess
	if s.marks[ino].in(ss) == markUnsure && s.mayMark() && s.markable(ino) {
		s.marks[ino] = &mark{under: ss, state: markAsked, hold: hold, used: s.deps.Boot()}
		ss.toMark = append(ss.toMark, ino)
		s.backlog.wake()
	}
	return s.await(ctx, func() bool { return s.marks[ino].in(s.sess) != markAsked || s.backlog.err != nil })
}

// markClean begins to end an inode's mark if all of it is published, and says whether an answer of the hub about
// the mark is to come. mu is held.
func (s *Spoke) markClean(ss *session, ino fabric.Ino) bool {
	m := s.marks[ino]
	if m == nil || m.replay || ss != s.sess || s.dirty[ino] != nil || s.backlog.last[ino] != 0 {
		return false
	}
	if state := m.in(ss); state != markAsked && state != markEnding {
		m.under, m.state = ss, markEnding
		ss.toClean = append(ss.toClean, ino)
		s.backlog.wake()
	}
	return true
}

// markIdleClean is markClean for the marks that were not needed for a while, and for those of earlier sessions:
// their inodes are held. mu is held.
func (s *Spoke) markIdleClean(ss *session, idle time.Duration) (waits bool) {
	now, before := s.deps.Boot(), len(ss.toClean)
	for ino, m := range s.marks {
		if m.in(ss) == markUnsure || now.Sub(m.used) >= idle {
			waits = s.markClean(ss, ino) || waits
		}
	}
	slices.Sort(ss.toClean[before:]) // one history for one seed
	return waits
}

// unmarkAll ends the marks of all that is published, before the session is closed.
func (s *Spoke) unmarkAll(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.await(ctx, func() bool { return s.backlog.err != nil || !s.markIdleClean(s.sess, 0) }); err != nil {
		return err
	}
	return s.backlog.err
}

// marksPerOp bounds the inodes of one op about marks.
const marksPerOp = 4096

// markOps gives ops for the oldest changes of marks that the hub does not have. mu is held.
func (s *Spoke) markOps(ss *session) (ops []namespace.Op) {
	if len(ss.toMark) > 0 {
		op := &namespace.MarkDirty{Hold: s.marks[ss.toMark[0]].hold}
		for _, ino := range ss.toMark {
			if len(op.Inos) == marksPerOp || s.marks[ino].hold != op.Hold {
				break
			}
			op.Inos = append(op.Inos, ino)
		}
		ops = append(ops, op)
	}
	if n := min(len(ss.toClean), marksPerOp); n > 0 {
		ops = append(ops, &namespace.MarkClean{Inos: slices.Clone(ss.toClean[:n])})
	}
	return ops
}

// marked takes the answer to a MarkDirty. mu is held.
func (s *Spoke) marked(ss *session, inos []fabric.Ino, ok bool) {
	ss.toMark = ss.toMark[len(inos):]
	for _, ino := range inos {
		switch m := s.marks[ino]; {
		case m.in(ss) != markAsked:
		case ok:
			m.state = markLogged
		default:
			m.state = markUnsure
		}
	}
}

// unmarked takes the answer to a MarkClean. mu is held.
func (s *Spoke) unmarked(ss *session, inos []fabric.Ino) {
	ss.toClean = ss.toClean[len(inos):]
	for _, ino := range inos {
		if s.marks[ino].in(ss) == markEnding {
			delete(s.marks, ino)
		}
	}
}

// syncBefore syncs the journal before a command that begins or ends a mark, or changes a marked file. Under a
// mark a replay lays the journal over whatever the hub has: so the hub must never be ahead of it.
func (s *Spoke) syncBefore(ops []namespace.Op) error {
	s.mu.Lock()
	needed := len(s.marks) > 0 && slices.ContainsFunc(ops, func(op namespace.Op) bool {
		switch o := op.(type) {
		case *namespace.MarkDirty, *namespace.MarkClean:
			return true
		case *namespace.Publish:
			return s.marks[o.Ino] != nil
		case *namespace.Clone:
			return s.marks[o.Dst] != nil
		case *namespace.SetAttr:
			return s.marks[o.Ino] != nil
		}
		return false
	})
	s.mu.Unlock()
	if !needed {
		return nil
	}
	return s.jrn.Sync()
}

// stillMarked asks the hub whether a file has this node's mark. Then nobody else has changed it, and where it is
// not what it was, that is a publish of this node whose answer was lost.
func (s *Spoke) stillMarked(ctx context.Context, ino fabric.Ino) (bool, error) {
	s.mu.Lock()
	may := s.marks[ino] != nil
	s.mu.Unlock()
	if !may {
		return false, nil
	}
	return s.keepMarks(ctx, &namespace.KeepMarks{First: ino, Last: ino, Keep: []fabric.Ino{ino}})
}

// keepMarks sends op, and says whether it has left any mark.
func (s *Spoke) keepMarks(ctx context.Context, op *namespace.KeepMarks) (bool, error) {
	return call(ctx, s, func(_ context.Context, ss *session) (bool, error) {
		res, err := s.publishOp(ss, op.First, op)
		return res.Number > 0, err
	})
}

// replayMarks ends the marks of earlier runs, but for those of files with writes in the journal.
func (s *Spoke) replayMarks(ctx context.Context, todo []*unpublished) error {
	var dirty []fabric.Ino
	for _, u := range todo {
		dirty = append(dirty, u.ino)
	}
	slices.Sort(dirty)
	for first, more := fabric.Ino(0), !s.info.ReadOnly; more; {
		op := &namespace.KeepMarks{First: first, Last: ^fabric.Ino(0), Keep: dirty}
		if more = len(dirty) > marksPerOp; more {
			op.Keep, dirty = dirty[:marksPerOp], dirty[marksPerOp:]
			first, op.Last = dirty[0], dirty[0]-1
		}
		some, err := s.keepMarks(ctx, op)
		if err != nil {
			return err
		}
		if some {
			s.mu.Lock()
			for _, ino := range op.Keep {
				s.marks[ino] = &mark{replay: true}
			}
			s.mu.Unlock()
		}
	}
	return nil
}

// replayed lets a mark of an earlier run end when its file is clean. mu is held.
func (s *Spoke) replayed(ino fabric.Ino) {
	if m := s.marks[ino]; m != nil {
		m.replay = false
		s.backlog.wake()
	}
}
