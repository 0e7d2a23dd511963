package spoke

import (
	"cmp"
	"context"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/locktable"
	"github.com/spokefs/spokefs/internal/base/caller"
)

// lockManager ties file locks to the session. Each session has one table, and its locks end with it. What was written under
// a lock is published before the unlock, or parked if the lock was lost; lockedwrites.go has the exceptions.
type lockManager struct {
	*coherentState
	cached      *lockCache
	flusher     *flusher
	flushFile   func(context.Context, *file) error
	lostHolders *locktable.LostHolders // the commandSender's

	current *locktable.Table                // Spoke.mu guards it, so that a write's tag and its right are of one session
	checked atomic.Pointer[locktable.Table] // the last one for which parkLostWrites has succeeded
	fences  writerFences
}

// TryLock takes a lock, or returns Locked. Writes that have outlived an earlier lock are parked first, so the new
// holder never reads them.
func (v *view) TryLock(ctx context.Context, ino fabric.Ino, l fabric.Lock) error {
	if err := v.checkLockable(l.Kind == fabric.LockNFS && !l.Exclusive); err != nil {
		return err
	}
	through, _ := l.File.(*handle)
	group := caller.Group(ctx)
	mount := locktable.Mount{Local: v.who.From, Machine: caller.Machine(ctx)}
	return v.runLockOp(ctx, ino, l, func(t *locktable.Table, o *locktable.Owner, l fabric.Lock) (undo []namespace.Op, err error) {
		if err := v.s.locks.parkLostWrites(t); err != nil {
			return nil, err
		}
		if !l.Exclusive { // it may replace an exclusive lock
			if err := v.s.locks.publishLockedWrites(t, o, ino, l); err != nil {
				return nil, err
			}
		}
		take := v.s.takeLock
		if v.s.joinsWALIndex(ino, l) {
			done, ok := o.Join(mount, l)
			if !ok {
				return nil, v.s.refuseWAL(ino)
			}
			defer done()
			take = v.s.joinWALIndex
		}
		if err := take(ino, l); err != nil {
			return nil, err
		}
		v.s.locks.lostHolders.Forget(ino, l)
		return v.recordLock(o, ino, l, through, group), nil
	})
}

// takeLock takes a lock, or returns Locked.
func (s *Spoke) takeLock(ino fabric.Ino, l fabric.Lock) error {
	res, err := s.locks.cached.run(ino, l.Kind, &namespace.Lock{Ino: ino, Lock: l})
	if err != nil {
		return err
	}
	return codeError(res[0].Code)
}

// checkLockable refuses a lock that the portal or the session cannot have. reader means that a read-only portal may.
func (v *view) checkLockable(reader bool) error {
	if reader && !v.s.access.Load().readOnly {
		return cmp.Or(v.checkPermitted(), v.checkAccessGrant())
	}
	return v.checkWritable()
}

// recordLock enters a granted lock into the table, and returns the ops that undo it. through may be nil, and group 0.
func (v *view) recordLock(o *locktable.Owner, ino fabric.Ino, l fabric.Lock, through *handle, group uint32) (undo []namespace.Op) {
	var fileLost *atomic.Bool
	var holder locktable.Holder
	if through != nil {
		fileLost = &through.lockLost
		holder = locktable.Holder{Writers: through.v.writerFence(), Closed: &through.closed, Group: group}
	}
	undo = o.Took(ino, l, fileLost)
	if l.Exclusive && ino != v.p.root { // a lock on the root is a claim on the portal, which lasts as long as its mount
		o.Guard(v.s.deps.Boot(), holder)
	}
	return undo
}

// Lock implements fabric.FS. It waits for the hub to say that the lock is available and then calls TryLock again, so a
// caller that gives up never leaves a lock behind.
func (v *view) Lock(ctx context.Context, ino fabric.Ino, l fabric.Lock) error {
	ctx, cancel := v.withFailAfter(ctx)
	defer cancel()
	for {
		if err := v.TryLock(ctx, ino, l); fabric.CodeOf(err) != fabric.Locked {
			return err
		}
		t := v.s.locks.table()
		w, err := t.AddWaiter(ino, l)
		if err != nil {
			return err
		}
		v.s.locks.reportWaiters(t, ino)
		err = v.awaitLock(ctx, ino, t, w, l)
		t.RemoveWaiter(w)
		v.s.locks.reportWaiters(t, ino)
		if fabric.CodeOf(err) != fabric.Locked {
			return err
		}
	}
}

// reportAgainEvery is how often a waiter repeats its report. An older one that was delayed may have replaced it at the hub.
const reportAgainEvery = 10 * time.Second

// awaitLock tries the lock each time the hub says that it is available. It returns Locked if the session was lost, and
// with it the place in the queue.
func (v *view) awaitLock(ctx context.Context, ino fabric.Ino, t *locktable.Table, w *locktable.Waiter, l fabric.Lock) error {
	again := time.NewTicker(reportAgainEvery)
	defer again.Stop()
	for {
		select {
		case <-again.C:
			v.s.locks.reportWaiters(t, ino)
			continue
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

// Unlock implements fabric.FS. It first publishes what was written under the lock. Every close calls it, so it is free
// for an owner without locks.
func (v *view) Unlock(ctx context.Context, ino fabric.Ino, l fabric.Lock) error {
	defer v.s.locks.lostHolders.Forget(ino, l) // the session may be lost while this waits
	t := v.s.locks.table()
	inherited := l.Kind == fabric.LockNFS && t.Inherited() // only the hub knows who has such locks
	if !inherited && t.Idle(locktable.Key{Ino: ino, Kind: l.Kind, Owner: l.Owner}) {
		return nil
	}
	return v.runLockOp(ctx, ino, l, func(t *locktable.Table, o *locktable.Owner, l fabric.Lock) (undo []namespace.Op, err error) {
		if !inherited && len(o.Granted()) == 0 {
			return nil, nil
		}
		if err := v.s.locks.publishLockedWrites(t, o, ino, l); err != nil {
			return nil, err
		}
		res, err := v.s.locks.cached.run(ino, l.Kind, &namespace.Unlock{Ino: ino, Lock: l})
		if err == nil && res[0].Code != fabric.OK {
			err = res[0].Code
		}
		if err == nil || fabric.CodeOf(err) == fabric.Stale { // a file's locks end with it
			o.Freed(l)
		}
		return nil, err
	})
}

// KeepInheritedLocks tells the spoke that its session may have locks that an earlier process took for NFS clients.
// Close then leaves the session open, until ReleaseInheritedLocks has succeeded. It returns false if that
// process's session has ended, and its locks with it.
func (s *Spoke) KeepInheritedLocks() (kept bool) {
	t := s.locks.table()
	t.SetInherited(t.Continued())
	return t.Continued()
}

// ReleaseInheritedLocks frees the locks of NFS clients that an earlier process took and this one has not taken again.
// It needs fabric.VersionProtocols.
func (s *Spoke) ReleaseInheritedLocks(ctx context.Context) error {
	if s.access.Load().readOnly { // the hub would refuse; such a session cannot have taken any
		s.locks.table().SetInherited(false)
		return nil
	}
	res, err := s.commands.sendOps(ctx, &namespace.Unlock{Lock: fabric.Lock{Kind: fabric.LockNFS}})
	if err != nil {
		return err
	}
	s.locks.table().SetInherited(false)
	return codeError(res[0].Code)
}

// TestLock implements fabric.FS.
func (v *view) TestLock(ctx context.Context, ino fabric.Ino, l fabric.Lock) (fabric.Lock, bool, error) {
	if err := v.checkLockable(l.Kind == fabric.LockNFS); err != nil {
		return fabric.Lock{}, false, err
	}
	ctx, cancel := v.withFailAfter(ctx)
	defer cancel()
	l.File = nil
	res, err := v.s.locks.cached.test(ctx, &namespace.TestLock{Ino: ino, Lock: l})
	if err != nil {
		return fabric.Lock{}, false, err
	}
	r := res[0]
	if r.Code != fabric.Locked {
		return fabric.Lock{}, r.Code == fabric.OK, codeError(r.Code)
	}
	if !v.s.locks.owns(&r.Lock) {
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

// owns reports whether a lock belongs to this node.
func (lm *lockManager) owns(h *namespace.GrantedLock) bool {
	lm.mu.Lock()
	defer lm.mu.Unlock()
	return h.Session == lm.sess.link.Ticket.Session
}

// lockOp changes an owner's locks, and returns the ops that undo that.
type lockOp func(t *locktable.Table, o *locktable.Owner, l fabric.Lock) (undo []namespace.Op, err error)

// runLockOp runs the commands of one lock owner one at a time. If the caller gives up, the command still finishes and
// is undone before the owner's next one, unless it is a reclaim.
func (v *view) runLockOp(ctx context.Context, ino fabric.Ino, l fabric.Lock, do lockOp) error {
	if c := l.Check(); c != fabric.OK {
		return c
	}
	ctx, cancel := v.withFailAfter(ctx)
	defer cancel()
	t := v.s.locks.table()
	o, err := t.Enter(ctx, locktable.Key{Ino: ino, Kind: l.Kind, Owner: l.Owner})
	if err != nil {
		return contextError(ctx)
	}
	l = l.Whole()
	l.File = nil
	done := make(chan error) // unbuffered: either the caller gets the result, or it is undone
	v.s.workers.Go(func() {
		defer t.Exit(o)
		before := o.Granted()
		undo, err := do(t, o, l)
		if err == nil && t.IsLost() { // the lock was lost with the session, or belongs to the next one
			v.s.locks.cached.run(ino, l.Kind, &namespace.Unlock{Ino: ino, Lock: l})
			err = fabric.Fenced
		}
		select {
		case done <- err:
		case <-ctx.Done():
			if err == nil && len(undo) > 0 && !caller.Reclaims(ctx) {
				if _, err := v.s.locks.cached.run(ino, l.Kind, undo...); err == nil {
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

// reportWaiters tells the hub which locks this node waits for on an inode, and retries until that succeeds. There is
// one call per inode at a time, so the newest list arrives last.
func (lm *lockManager) reportWaiters(t *locktable.Table, ino fabric.Ino) {
	if !t.NeedReport(ino) {
		return
	}
	lm.workers.Go(func() {
		ss, err := lm.session(lm.ctx)
		for pause := retryPause; err == nil && !t.IsLost(); { // once t is lost, ss belongs to the next table
			list, more := t.NextReport(ino)
			if !more {
				return
			}
			if ss.link.Hub.Await(ss.ctx, ino, list) != nil {
				t.NeedReport(ino)
				if !backoff(ss.ctx, &pause) {
					return // the session has ended, and all its waits with it
				}
			}
		}
	})
}

// reportAllWaiters repeats all reports, for a hub that may have a new leader.
func (lm *lockManager) reportAllWaiters() {
	t := lm.table()
	for _, ino := range t.WaitedFor() {
		lm.reportWaiters(t, ino)
	}
}

// handleAvailable wakes an owner's waiters. If there are none, it corrects the hub's list. The same message recalls a
// cached lock.
func (lm *lockManager) handleAvailable(ino fabric.Ino, kind fabric.LockKind, number uint64) {
	t := lm.table()
	woken := t.Wake(locktable.Key{Ino: ino, Kind: kind, Owner: number})
	if number == namespace.CacheOwner {
		lm.cached.recall(ino, kind)
	} else if !woken {
		lm.reportWaiters(t, ino)
	}
}

// lose ends the locks of a lost session. Open files through which locks were taken fail from now on, and so do the
// writes behind the holders' fences. Unpublished data of exclusively locked files will be parked, even if it is older
// than the lock.
func (lm *lockManager) lose() {
	lm.mu.Lock()
	t := lm.current
	lm.current = locktable.New()
	lm.cached.forgetLostLocked()
	lm.lostHolders.Add(t) // under lm.mu, so that an Unlock finds either the old table or the lost holder
	lm.mu.Unlock()
	exclusive := t.Lose()
	lm.mu.Lock()
	defer lm.mu.Unlock()
	for _, ino := range exclusive {
		if n := lm.meta.inodes[ino]; n != nil && n.file != nil {
			n.file.mu.Lock()
			n.file.lockLost = n.file.dirty
			n.file.mu.Unlock()
		}
	}
}

func (lm *lockManager) table() *locktable.Table {
	lm.mu.Lock()
	defer lm.mu.Unlock()
	return lm.current
}
