package spoke

import (
	"context"
	"sync/atomic"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/locktable"
)

// TryLock implements fabric.FS.
func (v *view) TryLock(ctx context.Context, ino fabric.Ino, l fabric.Lock) error {
	if err := v.checkWritable(); err != nil {
		return err
	}
	var fileLost *atomic.Bool
	if h, _ := l.File.(*handle); h != nil {
		fileLost = &h.lockLost
	}
	return v.runLockOp(ctx, ino, l, func(o *locktable.Owner, l fabric.Lock) (undo []namespace.Op, err error) {
		res, err := v.s.sendOps(v.s.ctx, &namespace.Lock{Ino: ino, Lock: l})
		if err == nil && res[0].Code != fabric.OK {
			err = res[0].Code
		}
		if err != nil {
			return nil, err
		}
		return o.Took(ino, l, fileLost), nil
	})
}

// Lock implements fabric.FS. What is waited for is the hub's word that the lock may be had; it is
// taken as TryLock does, so whoever gives up has nothing to give back that the hub might not know of.
func (v *view) Lock(ctx context.Context, ino fabric.Ino, l fabric.Lock) error {
	ctx, cancel := v.withFailAfter(ctx)
	defer cancel()
	for {
		if err := v.TryLock(ctx, ino, l); fabric.CodeOf(err) != fabric.Locked {
			return err
		}
		t := v.s.lockTable()
		w, err := t.AddWaiter(ino, l)
		if err != nil {
			return err
		}
		v.s.reportWaiters(t, ino)
		err = v.awaitLock(ctx, ino, t, w, l)
		t.RemoveWaiter(w)
		v.s.reportWaiters(t, ino)
		if fabric.CodeOf(err) != fabric.Locked {
			return err
		}
	}
}

// awaitLock takes the lock of a waiter when it is its turn. Locked: the session was lost, and with it the
// place in the queue.
func (v *view) awaitLock(ctx context.Context, ino fabric.Ino, t *locktable.Table, w *locktable.Waiter, l fabric.Lock) error {
	for {
		select {
		case <-w.Available():
		case <-t.Lost():
			return fabric.Locked
		case <-ctx.Done():
			return contextError(ctx)
		}
		if err := v.TryLock(ctx, ino, l); fabric.CodeOf(err) != fabric.Locked {
			return err
		}
		if t.Deadlocked(w) {
			return fabric.Loop
		}
	}
}

// Unlock implements fabric.FS. An owner that has nothing here costs nothing: each close asks.
func (v *view) Unlock(ctx context.Context, ino fabric.Ino, l fabric.Lock) error {
	if v.s.lockTable().Idle(locktable.Key{Ino: ino, Kind: l.Kind, Owner: l.Owner}) {
		return nil
	}
	return v.runLockOp(ctx, ino, l, func(o *locktable.Owner, l fabric.Lock) (undo []namespace.Op, err error) {
		if len(o.Granted()) == 0 {
			return nil, nil
		}
		res, err := v.s.sendOps(v.s.ctx, &namespace.Unlock{Ino: ino, Lock: l})
		if err == nil && res[0].Code != fabric.OK {
			err = res[0].Code
		}
		if err == nil {
			o.Freed(l)
		}
		return nil, err
	})
}

// TestLock implements fabric.FS.
func (v *view) TestLock(ctx context.Context, ino fabric.Ino, l fabric.Lock) (fabric.Lock, bool, error) {
	if err := v.checkWritable(); err != nil {
		return fabric.Lock{}, false, err
	}
	ctx, cancel := v.withFailAfter(ctx)
	defer cancel()
	l.File = nil
	res, err := v.s.sendOps(ctx, &namespace.TestLock{Ino: ino, Lock: l})
	if err != nil {
		return fabric.Lock{}, false, err
	}
	r := res[0]
	if r.Code != fabric.Locked {
		return fabric.Lock{}, r.Code == fabric.OK, codeError(r.Code)
	}
	if !v.s.ownsLock(&r.Lock) {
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

// ownsLock says whether a lock is of this node.
func (s *Spoke) ownsLock(h *namespace.Held) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return h.Session == s.sess.link.Ticket.Session
}

// runLockOp runs a command about an owner's locks, one at a time. It goes on when the caller gives up:
// what it then brings is undone before the owner's next one.
func (v *view) runLockOp(ctx context.Context, ino fabric.Ino, l fabric.Lock, do func(o *locktable.Owner, l fabric.Lock) (undo []namespace.Op, err error)) error {
	if c := l.Check(); c != fabric.OK {
		return c
	}
	ctx, cancel := v.withFailAfter(ctx)
	defer cancel()
	t := v.s.lockTable()
	o, err := t.Enter(ctx, locktable.Key{Ino: ino, Kind: l.Kind, Owner: l.Owner})
	if err != nil {
		return contextError(ctx)
	}
	l = l.Whole()
	l.File = nil
	done := make(chan error) // without room: either the caller has the answer, or it is undone
	v.s.workers.Go(func() {
		defer t.Exit(o)
		before := o.Granted()
		undo, err := do(o, l)
		if err == nil && t.IsLost() { // it was lost, or is one of the next session
			v.s.sendOps(v.s.ctx, &namespace.Unlock{Ino: ino, Lock: l})
			err = fabric.Fenced
		}
		select {
		case done <- err:
		case <-ctx.Done():
			if err == nil && len(undo) > 0 {
				if _, err := v.s.sendOps(v.s.ctx, undo...); err == nil {
					o.Restore(before)
				}
			}
		}
	})
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return contextError(ctx)
	}
}

// reportWaiters tells the hub who waits on an inode, until it has heard. There is one call at a time, so that
// its last word is ours.
func (s *Spoke) reportWaiters(t *locktable.Table, ino fabric.Ino) {
	if !t.NeedReport(ino) {
		return
	}
	s.workers.Go(func() {
		ss, err := s.session(s.ctx)
		for pause := retryPause; err == nil && !t.IsLost(); { // else ss is the next one
			list, more := t.NextReport(ino)
			if !more {
				return
			}
			if ss.link.Hub.Await(ss.ctx, ino, list) != nil {
				t.NeedReport(ino)
				if !backoff(ss.ctx, &pause) {
					return // and with the session all that was waited for
				}
			}
		}
	})
}

// reportAllWaiters tells a hub that may be another one by now.
func (s *Spoke) reportAllWaiters() {
	t := s.lockTable()
	for _, ino := range t.WaitedFor() {
		s.reportWaiters(t, ino)
	}
}

// handleLockAvailable wakes who may take a lock now. Nobody: the hub is told.
func (s *Spoke) handleLockAvailable(ino fabric.Ino, kind fabric.LockKind, number uint64) {
	t := s.lockTable()
	if !t.Wake(locktable.Key{Ino: ino, Kind: kind, Owner: number}) {
		s.reportWaiters(t, ino)
	}
}

// loseLocks ends what was locked in a session that is gone (A36): open files that locks were taken
// through fail from here on, and what is unpublished of a file that was locked exclusively will be
// parked: the next holder may have read what was there before.
func (s *Spoke) loseLocks() {
	s.mu.Lock()
	t := s.locks
	s.locks = locktable.New()
	s.mu.Unlock()
	exclusive := t.Lose()
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, ino := range exclusive {
		if n := s.meta.inodes[ino]; n != nil && n.file != nil {
			n.file.mu.Lock()
			n.file.lockLost = n.file.dirty
			n.file.mu.Unlock()
		}
	}
}

func (s *Spoke) lockTable() *locktable.Table {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.locks
}
