package spoke

import (
	"context"

	"github.com/spokefs/spokefs/cache/journal"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// touched names the directories of an op, and its names in them.
type touched struct {
	dir  fabric.Ino
	name string
}

// names lists what an op may do to entries.
func names(o namespace.Op) []touched {
	switch o := o.(type) {
	case *namespace.Make:
		if o.Name != "" {
			return []touched{{o.Dir, o.Name}}
		}
	case *namespace.Link:
		return []touched{{o.Dir, o.Name}}
	case *namespace.Replace:
		return []touched{{o.Dir, o.Name}}
	case *namespace.Remove:
		return []touched{{o.Dir, o.Name}}
	case *namespace.Rename:
		return []touched{{o.From, o.Old}, {o.To, o.Name}}
	}
	return nil
}

// unsure forgets what a command whose outcome is not known may have changed. mu is held.
func (s *Spoke) unsure(ops []namespace.Op) {
	for _, o := range ops {
		for _, t := range names(o) {
			delete(s.dirs, t.dir)
			if n := s.inodes[t.dir]; n != nil {
				n.known = false
			}
		}
	}
}

// digest lays the results of a command over what is known. mu is held.
func (s *Spoke) digest(ss *session, before map[fabric.Ino]*directory, ops []namespace.Op, res namespace.Result) {
	if ss != s.sess {
		return
	}
	s.answers++
	for i, o := range ops {
		r := &res.Ops[i]
		if r.Held {
			s.get(r.Lost.Ino).held = true
		}
		if r.Again { // it tells what was so then (A34)
			s.unsure(ops[i : i+1])
			continue
		}
		s.refresh(&r.Dir.After)
		s.refresh(&r.Dir2.After)
		s.refresh(&r.Lost)
		if m, ok := o.(*namespace.Make); ok && r.Code == fabric.OK {
			s.learnMade(ss, m, r)
		} else {
			s.refresh(&r.Attr)
		}
		if r.Code != fabric.OK {
			continue
		}
		if _, ok := o.(*namespace.Replace); ok {
			n := s.get(r.Attr.Ino)
			n.held, n.fresh = false, false
		}
		for j, t := range names(o) {
			d := s.dirs[t.dir]
			if d == nil {
				continue
			}
			if before[t.dir] != d {
				delete(s.dirs, t.dir) // it began to be known while the command was on its way
				continue
			}
			d.changes++
			d.changed = s.answers
			e := entry{ver: r.Dir.After.Iver}
			if j == 1 && t.dir != r.Dir.After.Ino {
				e.ver = r.Dir2.After.Iver
			}
			switch o := o.(type) {
			case *namespace.Remove:
			case *namespace.Rename:
				if o.Mode == fabric.RenameExchange {
					delete(s.dirs, t.dir) // of the name that was left the cookie is not told
					continue
				}
				if j == 1 {
					e.ino, e.cookie = r.Attr.Ino, r.Cookie
				} else if r.Dir.After.Iver == r.Dir.Before.Iver {
					continue // two names of one file: nothing happened
				}
			default:
				e.ino, e.cookie = r.Attr.Ino, r.Cookie
			}
			d.set(t.name, e)
		}
	}
	s.boundEntries(2 * len(ops))
}

// refresh takes newer attributes of an inode whose state is kept. mu is held.
func (s *Spoke) refresh(a *fabric.Attr) {
	n := s.inodes[a.Ino]
	if a.Ino == 0 || !s.sess.ivers.current(a) || n == nil || !n.known || n.state.Iver >= a.Iver {
		return
	}
	if n.state.Type == fabric.TypeFile && (a.Size != n.state.Size) && n.file == nil {
		n.known = false // its content changed: ask for all of it
		return
	}
	n.state.Attr = *a
	if n.file != nil {
		n.file.passed(a)
	}
}

// learnMade keeps an inode that was just made, if W came with it. mu is held.
func (s *Spoke) learnMade(ss *session, m *namespace.Make, r *namespace.OpResult) {
	st := namespace.Inode{Attr: r.Attr, Target: m.Spec.Target, Verifier: m.Spec.Verifier, Content: m.Content, Xattrs: m.Xattrs}
	s.learn(ss, &st)
	if st.Type == fabric.TypeDir { // it is made to be filled
		n := s.get(st.Ino)
		n.made, n.demand.warm = true, s.deps.Boot().Add(s.cfg.Idle)
	}
	if m.Name == "" {
		n := s.get(r.Attr.Ino)
		n.held, n.fresh = true, true
	}
}

// run sends one op and gives its result, whose code is the error. The node's other observers have
// dropped what the op changed when it returns. Unknown: the op may still take effect.
func (s *Spoke) run(ctx context.Context, op namespace.Op, skip fabric.Watcher) (namespace.OpResult, error) {
	if err := s.awaitLease(ctx); err != nil {
		return namespace.OpResult{}, err
	}
	res, pending, err := s.submit(ctx, []namespace.Op{op}, func(res []namespace.OpResult) {
		s.conclude(s.ctx, op, &res[0], 0) // the caller's own front end has not seen the result either
	})
	if pending {
		err = inDoubt(err)
	}
	if err != nil {
		return namespace.OpResult{}, err
	}
	return res[0], s.conclude(ctx, op, &res[0], skip)
}

// conclude does what is left of an op once its result is known here, and gives its code as the error.
func (s *Spoke) conclude(ctx context.Context, op namespace.Op, r *namespace.OpResult, skip fabric.Watcher) error {
	s.note(&r.Attr)
	s.note(&r.Lost)
	if r.Code == fabric.OK {
		s.tell(ctx, op, r, skip)
	}
	s.release(r.Lost.Ino)
	if r.Code != fabric.OK {
		return r.Code
	}
	return nil
}

// note tells the journal that a file with unpublished writes has another version by a change of our
// own, so that a replay does not take it for somebody else's.
func (s *Spoke) note(a *fabric.Attr) {
	if a.Ino == 0 {
		return
	}
	s.mu.Lock()
	_, dirty := s.dirty[a.Ino]
	s.mu.Unlock()
	if dirty { // a note that is lost costs a look at the content, or parks it
		s.jrn.Append(journal.Record{Type: journal.Published, Ino: a.Ino, Base: a.Iver}, nil)
	}
}

// release gives up the hold on an inode without a name that nobody here has open (A30).
func (s *Spoke) release(ino fabric.Ino) {
	if s.unhold(ino) {
		s.done.Go(func() { s.dropHold(s.ctx, ino) }) // else the session's end frees it
	}
}

// unhold forgets what is held here of an inode without a name, unless it is open or waits for Replace.
// If it did, dropHold must follow.
func (s *Spoke) unhold(ino fabric.Ino) bool {
	s.mu.Lock()
	n := s.inodes[ino]
	var f *file
	free := ino != 0 && n != nil && n.held && n.opens == 0 && !n.fresh
	if free {
		n.held, n.known = false, false // it is gone: who asks is told by the hub
		delete(s.dirty, ino)
		add(s.flights.holds, ino, 1)
		f = n.file
	}
	s.mu.Unlock()
	if f != nil {
		f.abandon()
	}
	return free
}

func (s *Spoke) dropHold(ctx context.Context, ino fabric.Ino) error {
	_, err := s.change(ctx, &namespace.DropHold{Inos: []fabric.Ino{ino}})
	s.mu.Lock()
	defer s.mu.Unlock()
	add(s.flights.holds, ino, -1)
	s.announce()
	if n := s.inodes[ino]; n != nil {
		n.known = false // who asked while it was on its way learnt what is no more
	}
	return err
}

// closing keeps opens of an inode waiting until told is called, without mu. mu is held.
func (s *Spoke) closing(ino fabric.Ino) (told func()) {
	add(s.flights.holds, ino, 1)
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		add(s.flights.holds, ino, -1)
		s.announce()
	}
}

// unheld waits while the hub is being told that an inode is not open here: it would let it be opened, and then
// believe that (A30).
func (s *Spoke) unheld(ctx context.Context, ino fabric.Ino) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.await(ctx, func() bool { return s.flights.holds[ino] == 0 })
}

// Discard implements fabric.FS.
func (v *view) Discard(ctx context.Context, ino fabric.Ino) error {
	v.s.mu.Lock()
	n := v.s.inodes[ino]
	if n == nil || !n.fresh {
		v.s.mu.Unlock()
		return fabric.Invalid
	}
	n.fresh = false
	v.s.mu.Unlock()
	if !v.s.unhold(ino) {
		return nil // the last Close does it
	}
	ctx, cancel := v.bounded(ctx)
	defer cancel()
	return v.s.dropHold(ctx, ino)
}

// abandon forgets what is dirty of a file: nobody can ever read it, or it is elsewhere.
func (f *file) abandon() {
	f.s.spent(f, 0, 0)
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.places) > 0 { // a replay finds them as long as their segment is there
		f.s.jrn.Append(journal.Record{Type: journal.Published, Ino: f.ino, Seq: f.seq}, nil)
	}
	for _, r := range f.places {
		f.s.jrn.Done(r.place)
	}
	f.places, f.over, f.dirty = nil, nil, false
}

// tell tells the node's other observers what an op changed.
func (s *Spoke) tell(ctx context.Context, op namespace.Op, r *namespace.OpResult, skip fabric.Watcher) {
	if len(s.others(skip)) == 0 {
		return
	}
	var keys []fabric.Key
	for _, a := range []*fabric.Attr{&r.Attr, &r.Dir.After, &r.Dir2.After, &r.Lost} {
		if a.Ino != 0 {
			keys = append(keys, fabric.Key{Kind: fabric.KeyAttr, Ino: a.Ino})
		}
	}
	for _, t := range names(op) {
		keys = append(keys, fabric.Key{Kind: fabric.KeyEntry, Ino: t.dir, Name: t.name})
	}
	s.invalidate(ctx, keys, skip)
}
