package spoke

import (
	"context"
	"slices"
	"time"

	"github.com/spokefs/spokefs/cache/journal"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
)

// A deferred op is a change of names or attributes that the node applies to its cache, journals and acknowledges by
// itself, and sends to the hub later. Deferring is only an optimization: in any doubt the op goes to the hub. See
// "Deferred operations" in docs/internals/coherence.md.

// inoRange is what is left of the numbers that the hub has reserved for the session's deferred ops and their new
// inodes.
type inoRange struct {
	next, left uint64
	wanted     bool // a new range has been requested and will replace this one
}

// refillInoRangeLocked requests a new range before the current one runs out.
func (s *Spoke) refillInoRangeLocked() {
	if n := &s.sess.inoRange; n.left < namespace.Allotment/4 && !n.wanted {
		n.wanted = true
		s.deferred.wake()
	}
}

// mayDefer reports whether the caller's changes may be deferred.
func (v *view) mayDefer() bool {
	return v.s.cfg.Backlog > 0 && (v.who.Commit == fabric.CommitSync || v.durableAtSpoke())
}

// tryDeferLocked waits for what op needs and defers it. ok is false if the op must go to the hub instead. It releases
// s.mu while it waits.
func (v *view) tryDeferLocked(ctx context.Context, op namespace.Op) (r namespace.OpResult, ok bool, err error) {
	s, b := v.s, &v.s.deferred
	if s.mayBeRetransmissionLocked(op) {
		return r, false, nil
	}
	if m, ok := op.(*namespace.Make); ok && m.Name != "" {
		if err := v.prepareDirLocked(ctx, m); err != nil {
			return r, false, err
		}
	}
	if !s.deferrableLocked(op) {
		return r, false, nil
	}
	ss, credit := s.sess, s.inodeQuotaForLocked(op)
	s.refillInoRangeLocked()
	if b.bytes >= s.cfg.Backlog {
		b.expedite(b.tail)
	}
	err = s.awaitLocked(ctx, func() bool {
		return b.err != nil || ss != s.sess ||
			b.bytes < s.cfg.Backlog && (ss.inoRange.left > 0 || !ss.inoRange.wanted) && !credit.refilling()
	})
	if err != nil {
		return r, false, err
	}
	s.awaitInflightLocked(ctx, op)
	if b.err != nil || s.sess.inoRange.left == 0 || !s.deferrableLocked(op) || s.inflight.conflictsWith(op) {
		return r, false, nil
	}
	if err := s.checkNotLostHolder(ctx); err != nil {
		return r, false, err
	}
	r, ok = v.deferOpLocked(op)
	return r, ok, nil
}

// inflightWait bounds awaitInflightLocked, because a command may itself be waiting for another site.
const inflightWait = time.Second

// awaitInflightLocked waits for the commands in flight that conflict with op, which usually takes a round trip. Without
// this, concurrent callers in one directory would keep forcing each other to the hub. It releases s.mu while it waits.
func (s *Spoke) awaitInflightLocked(ctx context.Context, op namespace.Op) {
	if !s.inflight.conflictsWith(op) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, inflightWait)
	defer cancel()
	begun := s.inflight.begun
	_ = s.awaitLocked(ctx, func() bool { return !s.inflight.conflictsWith(op) || s.inflight.ended >= begun }) // the caller checks again
}

// deferrableLocked reports whether everything that op depends on is cached and under W. It fills in the op's Expect
// fields.
func (s *Spoke) deferrableLocked(op namespace.Op) bool {
	var found [2]namespace.Expect
	for i, t := range entryNames(op) {
		if !s.ownsLocked(t.dir) || s.meta.dirs[t.dir] == nil || fabric.CheckName(t.name) != fabric.OK {
			return false
		}
		found[i].Ino = s.meta.dirs[t.dir].entries[t.name].ino
	}
	switch o := op.(type) {
	case *namespace.Make:
		return o.Name != "" && found[0].Ino == 0
	case *namespace.Link:
		return found[0].Ino == 0 && s.ownsLocked(o.Ino)
	case *namespace.SetAttr:
		return s.ownsLocked(o.Ino)
	case *namespace.Remove:
		o.Expect = found[0]
		d := s.meta.dirs[o.Expect.Ino]
		return s.ownsLocked(o.Expect.Ino) && (d == nil || d.count() == 0)
	case *namespace.Rename:
		o.Src, o.Dst = found[0], found[1]
		return o.Mode != fabric.RenameExchange && o.Src != o.Dst && (o.Dst.Ino == 0 || s.ownsLocked(o.Dst.Ino)) &&
			s.ownsLocked(o.Src.Ino) && s.meta.inodes[o.Src.Ino].state.Type != fabric.TypeDir
	}
	return false
}

// ownsLocked reports whether deferred ops may touch an inode. A directory must be under W and completely cached. Any
// other inode must have been created by a deferred op and been under W ever since, so that no other node has it open.
func (s *Spoke) ownsLocked(ino fabric.Ino) bool {
	n := s.meta.inodes[ino]
	if n == nil || !n.stateValid || n.state.Nlink == 0 || !s.exclusiveLocked(ino) {
		return false
	}
	if n.state.Type != fabric.TypeDir {
		return n.private
	}
	d := s.meta.dirs[ino]
	return d != nil && d.complete && d.nextCookieValid
}

// exclusiveLocked reports whether W is usable and not being recalled. It also checks R, which is invalid while the Push
// for another node's last change is missing.
func (s *Spoke) exclusiveLocked(ino fabric.Ino) bool {
	return s.sess.ctx.Err() == nil && s.meta.valid(ino, rights.R|rights.W) && !s.sess.rights.Recalled(ino)
}

// deferOpLocked journals a deferrable op, applies it to the cache and queues it, all in one critical section.
func (v *view) deferOpLocked(op namespace.Op) (r namespace.OpResult, ok bool) {
	s, ss, now := v.s, v.s.sess, v.s.deps.Boot()
	subjects := namespace.Subjects(op)
	credit := s.inodeQuotaForLocked(op)
	if credit != nil && credit.left <= 0 || !s.meta.sameQuotaTree(subjects) {
		return r, false // only the hub knows whether the quota allows it
	}
	covered := v.durableAtSpoke() && s.roomForMarkerLocked() &&
		!slices.ContainsFunc(subjects, func(ino fabric.Ino) bool { return !s.hasMarkerLocked(ino) })
	step := namespace.DeferredOp{Number: ss.inoRange.next, At: s.clock.next(), Op: op, Marked: covered}
	if n := s.meta.inodes[step.Target()]; n != nil {
		step.Base, step.Open = n.state.Iver, n.opens > 0
	}
	scene, dirs := s.meta.localView(op)
	if r = scene.Predict(&step); r.Code != fabric.OK {
		return r, v.who.Op == [16]byte{} // a retransmission may have succeeded before, which only the hub knows
	}
	data := namespace.AppendStep(nil, &step)
	lockedIn := s.lockTagLocked()
	place, seq, err := s.journal.Append(journal.Record{Type: journal.Step, Len: int64(len(data)), LockedIn: lockedIn}, data)
	if err != nil {
		return r, false // sending it to the hub needs no journal space
	}
	ss.inoRange.next++
	ss.inoRange.left--
	if credit != nil {
		credit.left--
		credit.unsent++
	}
	p := queuedOp{DeferredOp: step, record: record{seq, place}, bytes: len(data), since: now, quota: credit, lockedIn: lockedIn}
	s.deferred.push(p)
	if !covered {
		s.deferred.unprotected = seq
	}
	if step.Made() != 0 {
		s.inheritFromDirLocked(&r.Attr, covered)
	}
	s.applyResultLocked(ss, dirs, []namespace.Op{op}, namespace.Result{Ops: []namespace.OpResult{r}})
	for _, ino := range p.inodes() {
		s.noteUseLocked(ino, now)
	}
	if r.Lost.Ino != 0 && r.Lost.Nlink == 0 && !r.Held {
		s.forgetRemovedLocked(s.meta.inodes[r.Lost.Ino])
	}
	return r, true
}

// sameQuotaTree reports whether cached inodes all count against the same quota, or all against none.
func (m *metaCache) sameQuotaTree(inos []fabric.Ino) bool {
	return !slices.ContainsFunc(inos, func(ino fabric.Ino) bool { return m.inodes[ino].state.Tree != m.inodes[inos[0]].state.Tree })
}

// localView returns the state that a deferrable op touches, and the directories whose entries it changes.
func (m *metaCache) localView(op namespace.Op) (*namespace.LocalView, map[fabric.Ino]*directory) {
	scene, dirs := &namespace.LocalView{}, map[fabric.Ino]*directory{}
	for _, t := range entryNames(op) {
		d := m.dirs[t.dir]
		if dirs[t.dir] = d; d.entries[t.name].ino != 0 {
			scene.Bind(t.dir, t.name, d.entries[t.name].ino)
		}
	}
	for _, ino := range namespace.Subjects(op) {
		var next fabric.Cookie
		if d := dirs[ino]; d != nil {
			next = d.nextCookie
		}
		scene.Add(&m.inodes[ino].state.Attr, next)
	}
	return scene, dirs
}

// inheritFromDirLocked returns an inode that a deferred op created the W and the dirty marker of its directory.
func (s *Spoke) inheritFromDirLocked(a *fabric.Attr, marked bool) {
	s.stepLocked(s.sess, rights.Made{Ino: a.Ino})
	s.meta.inode(a.Ino).private = true
	if marked {
		s.markers[a.Ino] = &dirtyMarker{session: s.sess, state: markerLogged}
	}
	if a.Type == fabric.TypeDir {
		d := s.meta.ensureDir(a.Ino)
		d.complete = true
		d.nextCookieValid = true
		d.startedEmpty = true
		d.nextCookie = fabric.FirstCookie
	}
}

// forgetRemovedLocked forgets an inode that is not open and has lost its last name to a deferred op.
func (s *Spoke) forgetRemovedLocked(n *inode) {
	n.stateValid = false
	delete(s.meta.dirs, n.ino)
	delete(s.dirty, n.ino)
	if n.file != nil {
		n.file.discard()
	}
}
