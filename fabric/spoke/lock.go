package spoke

import (
	"context"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// TryLock implements fabric.FS.
func (v *view) TryLock(ctx context.Context, ino fabric.Ino, l fabric.Lock) error {
	if err := v.writes(); err != nil {
		return err
	}
	through, _ := l.File.(*handle)
	return v.locking(ctx, ino, l, func(o *owner, l fabric.Lock) (undo []namespace.Op, err error) {
		res, err := v.s.change(v.s.ctx, &namespace.Lock{Ino: ino, Lock: l})
		if err == nil && res[0].Code != fabric.OK {
			err = res[0].Code
		}
		if err != nil {
			return nil, err
		}
		return o.took(ino, l, through), nil
	})
}

// Lock implements fabric.FS. What is waited for is the hub's word that the lock may be had; it is
// taken as TryLock does, so whoever gives up has nothing to give back that the hub might not know of.
func (v *view) Lock(ctx context.Context, ino fabric.Ino, l fabric.Lock) error {
	ctx, cancel := v.bounded(ctx)
	defer cancel()
	for {
		if err := v.TryLock(ctx, ino, l); fabric.CodeOf(err) != fabric.Locked {
			return err
		}
		t := v.s.lockTable()
		w, err := t.wait(ino, l)
		if err != nil {
			return err
		}
		v.s.say(t, ino)
		err = v.await(ctx, t, w, l)
		t.leave(w)
		v.s.say(t, ino)
		if fabric.CodeOf(err) != fabric.Locked {
			return err
		}
	}
}

// await takes the lock of a waiter when it is its turn. Locked: the session was lost, and with it the
// place in the queue.
func (v *view) await(ctx context.Context, t *locks, w *lockWait, l fabric.Lock) error {
	for {
		select {
		case <-w.turn:
		case <-t.gone:
			return fabric.Locked
		case <-ctx.Done():
			return ended(ctx)
		}
		if err := v.TryLock(ctx, w.ino, l); fabric.CodeOf(err) != fabric.Locked {
			return err
		}
		if t.stuck(w) {
			return fabric.Loop
		}
	}
}

// Unlock implements fabric.FS. An owner that has nothing here costs nothing: each close asks.
func (v *view) Unlock(ctx context.Context, ino fabric.Ino, l fabric.Lock) error {
	if v.s.lockTable().idle(ownerKey{ino, l.Kind, l.Owner}) {
		return nil
	}
	return v.locking(ctx, ino, l, func(o *owner, l fabric.Lock) (undo []namespace.Op, err error) {
		if len(o.has) == 0 {
			return nil, nil
		}
		res, err := v.s.change(v.s.ctx, &namespace.Unlock{Ino: ino, Lock: l})
		if err == nil && res[0].Code != fabric.OK {
			err = res[0].Code
		}
		if err == nil {
			o.freed(l)
		}
		return nil, err
	})
}

// TestLock implements fabric.FS.
func (v *view) TestLock(ctx context.Context, ino fabric.Ino, l fabric.Lock) (fabric.Lock, bool, error) {
	if err := v.writes(); err != nil {
		return fabric.Lock{}, false, err
	}
	ctx, cancel := v.bounded(ctx)
	defer cancel()
	l.File = nil
	res, err := v.s.change(ctx, &namespace.TestLock{Ino: ino, Lock: l})
	if err != nil {
		return fabric.Lock{}, false, err
	}
	r := res[0]
	if r.Code != fabric.Locked {
		return fabric.Lock{}, r.Code == fabric.OK, codeError(r.Code)
	}
	if !v.s.ours(&r.Lock) {
		r.Lock.PID = 0
	}
	return r.Lock.Lock, false, nil
}

func codeError(c fabric.Code) error {
	if c == fabric.OK {
		return nil
	}
	return c
}

// ours says whether a lock is of this node.
func (s *Spoke) ours(h *namespace.Held) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return h.Session == s.sess.link.Ticket.Session
}

// locking runs a command about an owner's locks, one at a time. It goes on when the caller gives up:
// what it then brings is undone before the owner's next one.
func (v *view) locking(ctx context.Context, ino fabric.Ino, l fabric.Lock, do func(o *owner, l fabric.Lock) (undo []namespace.Op, err error)) error {
	if c := l.Check(); c != fabric.OK {
		return c
	}
	ctx, cancel := v.bounded(ctx)
	defer cancel()
	t := v.s.lockTable()
	o, err := t.enter(ctx, ownerKey{ino, l.Kind, l.Owner})
	if err != nil {
		return err
	}
	l = l.Whole()
	l.File = nil
	done := make(chan error) // without room: either the caller has the answer, or it is undone
	v.s.done.Go(func() {
		defer t.exit(o)
		before := o.has
		undo, err := do(o, l)
		if err == nil && t.over() { // it was lost, or is one of the next session
			v.s.change(v.s.ctx, &namespace.Unlock{Ino: ino, Lock: l})
			err = fabric.Fenced
		}
		select {
		case done <- err:
		case <-ctx.Done():
			if err == nil && len(undo) > 0 {
				if _, err := v.s.change(v.s.ctx, undo...); err == nil {
					o.back(before)
				}
			}
		}
	})
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ended(ctx)
	}
}

// say tells the hub who waits on an inode, until it has heard. There is one call at a time, so that
// its last word is ours.
func (s *Spoke) say(t *locks, ino fabric.Ino) {
	if !t.toSay(ino) {
		return
	}
	s.done.Go(func() {
		ss, err := s.session(s.ctx)
		for pause := retryPause; err == nil && !t.over(); { // else ss is the next one
			list, more := t.next(ino)
			if !more {
				return
			}
			if ss.link.Hub.Await(ss.ctx, ino, list) != nil {
				t.toSay(ino)
				if !backoff(ss.ctx, &pause) {
					return // and with the session all that was waited for
				}
			}
		}
	})
}

// sayAll tells a hub that may be another one by now.
func (s *Spoke) sayAll() {
	t := s.lockTable()
	for _, ino := range t.waitedFor() {
		s.say(t, ino)
	}
}

// turn wakes who may take a lock now. Nobody: the hub is told.
func (s *Spoke) turn(ino fabric.Ino, kind fabric.LockKind, number uint64) {
	t := s.lockTable()
	if !t.wake(ownerKey{ino, kind, number}) {
		s.say(t, ino)
	}
}

// loseLocks ends what was locked in a session that is gone (A36): open files that locks were taken
// through fail from here on, and what is unpublished of a file that was locked exclusively will be
// parked: the next holder may have read what was there before.
func (s *Spoke) loseLocks() {
	s.mu.Lock()
	t := s.locks
	s.locks = newLocks()
	s.mu.Unlock()
	exclusive := t.lose()
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, ino := range exclusive {
		if n := s.inodes[ino]; n != nil && n.file != nil {
			n.file.mu.Lock()
			n.file.fenced = n.file.dirty
			n.file.mu.Unlock()
		}
	}
}

func (s *Spoke) lockTable() *locks {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.locks
}
