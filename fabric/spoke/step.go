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

// This file makes a change of names or attributes a step: answered here, and sent later (A23). That is never
// needed. Whatever is in doubt goes to the hub, as it does without W.

// numbers is what is left of the session's allotment for steps.
type numbers struct {
	next, left uint64
	wanted     bool // another allotment is being asked for, and will take the place of this one
}

// refill asks for numbers before they run out. mu is held.
func (s *Spoke) refill() {
	if n := &s.sess.numbers; n.left < namespace.Allotment/4 && !n.wanted {
		n.wanted = true
		s.backlog.wake()
	}
}

// defers says whether the caller's changes may be steps.
func (v *view) defers() bool {
	return v.s.cfg.Backlog > 0 && (v.who.Commit == fabric.CommitSync || v.durableHere())
}

// run is Spoke.run for an op that may be a step.
func (v *view) run(ctx context.Context, op namespace.Op) (namespace.OpResult, error) {
	s := v.s
	if !v.defers() {
		return s.run(ctx, op, v.who.From)
	}
	s.mu.Lock()
	r, ok, err := v.tryStep(ctx, op)
	conflicts := s.backlog.conflicts
	s.mu.Unlock()
	switch {
	case err != nil:
		return r, err
	case !ok:
		return s.run(ctx, op, v.who.From)
	}
	if err = s.conclude(ctx, op, &r, v.who.From); err != nil || v.who.Commit != fabric.CommitReply {
		return r, err
	}
	err = inDoubt(v.commit(ctx, 0))
	s.mu.Lock()
	defer s.mu.Unlock()
	if err == nil && s.backlog.conflicts != conflicts {
		err = fabric.Unknown // it may be one of them
	}
	return r, err
}

// tryStep waits for what a step needs and makes it; ok is false if the hub has to carry out the op. mu is held,
// but for the waiting.
func (v *view) tryStep(ctx context.Context, op namespace.Op) (r namespace.OpResult, ok bool, err error) {
	s, b := v.s, &v.s.backlog
	if s.mayRepeat(op) {
		return r, false, nil
	}
	if m, ok := op.(*namespace.Make); ok && m.Name != "" {
		if err := v.delegate(ctx, m); err != nil {
			return r, false, err
		}
	}
	if !s.local(op) {
		return r, false, nil
	}
	ss, credit := s.sess, s.inodeCreditFor(op)
	s.refill()
	if b.bytes >= s.cfg.Backlog {
		b.hurry(b.tail)
	}
	err = s.await(ctx, func() bool {
		return b.err != nil || ss != s.sess || b.bytes < s.cfg.Backlog && (ss.numbers.left > 0 || !ss.numbers.wanted) && !credit.awaited()
	})
	if err != nil {
		return r, false, err
	}
	s.outwait(ctx, op)
	if b.err != nil || s.sess.numbers.left == 0 || !s.local(op) || s.flights.cross(op) {
		return r, false, nil
	}
	r, ok = v.step(op)
	return r, ok, nil
}

// outwaitTime bounds outwait: a command may itself wait for another site.
const outwaitTime = time.Second

// outwait lets the commands land that are in the way of a step, for about a round trip. Without it, callers who
// work in one directory would keep each other going to the hub. mu is held, but for the waiting.
func (s *Spoke) outwait(ctx context.Context, op namespace.Op) {
	if !s.flights.cross(op) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, outwaitTime)
	defer cancel()
	begun := s.flights.begun
	_ = s.await(ctx, func() bool { return !s.flights.cross(op) || s.flights.ended >= begun }) // the caller looks again
}

// local says whether all that an op depends on is known here and under W, and fills its Expects. mu is held.
func (s *Spoke) local(op namespace.Op) bool {
	var found [2]namespace.Expect
	for i, t := range names(op) {
		if !s.owns(t.dir) || s.dirs[t.dir] == nil || fabric.CheckName(t.name) != fabric.OK {
			return false
		}
		found[i].Ino = s.dirs[t.dir].entries[t.name].ino
	}
	switch o := op.(type) {
	case *namespace.Make:
		return o.Name != "" && found[0].Ino == 0
	case *namespace.Link:
		return found[0].Ino == 0 && s.owns(o.Ino)
	case *namespace.SetAttr:
		return s.owns(o.Ino)
	case *namespace.Remove:
		o.Expect = found[0]
		d := s.dirs[o.Expect.Ino]
		return s.owns(o.Expect.Ino) && (d == nil || d.count() == 0)
	case *namespace.Rename:
		o.Src, o.Dst = found[0], found[1]
		return o.Mode != fabric.RenameExchange && o.Src != o.Dst && (o.Dst.Ino == 0 || s.owns(o.Dst.Ino)) &&
			s.owns(o.Src.Ino) && s.inodes[o.Src.Ino].state.Type != fabric.TypeDir
	}
	return false
}

// owns says whether steps may touch an inode: a directory under W of which all is known, or something else
// that a step made under the W that it still has, so that no other node has it open. mu is held.
func (s *Spoke) owns(ino fabric.Ino) bool {
	n := s.inodes[ino]
	if n == nil || !n.known || n.state.Nlink == 0 || !s.exclusive(ino) {
		return false
	}
	if n.state.Type != fabric.TypeDir {
		return n.native
	}
	d := s.dirs[ino]
	return d != nil && d.complete && d.numbered
}

// exclusive says whether W may be used, and is not asked back. R is not valid while the Push of
// another's last change is missing. mu is held.
func (s *Spoke) exclusive(ino fabric.Ino) bool {
	return s.sess.ctx.Err() == nil && s.valid(ino, rights.R|rights.W) && !s.sess.held.Recalled(ino)
}

// step carries out an op that is local: in the journal, in what is known, and into the backlog, all at one
// moment. mu is held.
func (v *view) step(op namespace.Op) (r namespace.OpResult, ok bool) {
	s, ss, now := v.s, v.s.sess, v.s.deps.Boot()
	subjects := namespace.Subjects(op)
	credit := s.inodeCreditFor(op)
	if credit != nil && credit.left <= 0 || !s.oneTree(subjects) {
		return r, false // the hub alone knows whether there is room
	}
	covered := v.durableHere() && s.mayMark() && !slices.ContainsFunc(subjects, func(ino fabric.Ino) bool { return !s.isMarked(ino) })
	step := namespace.Step{Number: ss.numbers.next, At: s.nowLocked(), Op: op, Marked: covered}
	if n := s.inodes[step.Target()]; n != nil {
		step.Base, step.Open = n.state.Iver, n.opens > 0
	}
	scene, dirs := s.scene(op)
	if r = scene.Predict(&step); r.Code != fabric.OK {
		return r, v.who.Op == [16]byte{} // a request may have been carried out before, which the hub knows (A34)
	}
	data := namespace.AppendStep(nil, &step)
	place, seq, err := s.jrn.Append(journal.Record{Type: journal.Step, Len: int64(len(data))}, data)
	if err != nil {
		return r, false // the hub does not need the journal
	}
	ss.numbers.next++
	ss.numbers.left--
	if credit != nil {
		credit.left--
		credit.unsent++
	}
	p := pending{Step: step, record: record{seq, place}, bytes: len(data), since: now, credit: credit}
	s.backlog.push(p)
	if !covered {
		s.backlog.uncovered = seq
	}
	if step.Made() != 0 {
		s.adopt(&r.Attr, covered)
	}
	s.digest(ss, dirs, []namespace.Op{op}, namespace.Result{Ops: []namespace.OpResult{r}})
	for _, ino := range p.inodes() {
		s.inUse(ino, now)
	}
	if r.Lost.Ino != 0 && r.Lost.Nlink == 0 && !r.Held {
		s.freed(s.inodes[r.Lost.Ino])
	}
	return r, true
}

// oneTree says whether inodes that are known count for the same quota, or all for none. mu is held.
func (s *Spoke) oneTree(inos []fabric.Ino) bool {
	return !slices.ContainsFunc(inos, func(ino fabric.Ino) bool { return s.inodes[ino].state.Tree != s.inodes[inos[0]].state.Tree })
}

// scene gives what an op that is local touches, and the directories whose entries it changes. mu is held.
func (s *Spoke) scene(op namespace.Op) (*namespace.Scene, map[fabric.Ino]*directory) {
	scene, dirs := &namespace.Scene{}, map[fabric.Ino]*directory{}
	for _, t := range names(op) {
		d := s.dirs[t.dir]
		if dirs[t.dir] = d; d.entries[t.name].ino != 0 {
			scene.Bind(t.dir, t.name, d.entries[t.name].ino)
		}
	}
	for _, ino := range namespace.Subjects(op) {
		var next fabric.Cookie
		if d := dirs[ino]; d != nil {
			next = d.next
		}
		scene.Add(&s.inodes[ino].state.Attr, next)
	}
	return scene, dirs
}

// adopt gives an inode that a step makes what it inherits from its directory: W, and the dirty mark. mu is held.
func (s *Spoke) adopt(a *fabric.Attr, marked bool) {
	s.stepLocked(s.sess, rights.Made{Ino: a.Ino})
	s.get(a.Ino).native = true
	if marked {
		s.marks[a.Ino] = &mark{under: s.sess, state: markLogged}
	}
	if a.Type == fabric.TypeDir {
		d := s.openDir(a.Ino)
		d.complete, d.numbered, d.private, d.next = true, true, true, fabric.FirstCookie
	}
}

// freed forgets an inode that a step took the last name from, and that is not open. mu is held.
func (s *Spoke) freed(n *inode) {
	n.known = false
	delete(s.dirs, n.ino)
	delete(s.dirty, n.ino)
	if n.file != nil {
		n.file.abandon()
	}
}
