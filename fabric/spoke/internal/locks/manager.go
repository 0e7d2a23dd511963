// Package locks ties file locks to the session. Each session has one table, and its locks end with it.
//
// The invariant: what was written under a lock is published before the unlock, or parked if the lock was lost. See "Locks" in
// docs/internals/coherence.md.
package locks

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/env"
	"github.com/spokefs/spokefs/fabric/spoke/internal/locktable"
	"github.com/spokefs/spokefs/fabric/spoke/internal/meta"
	"github.com/spokefs/spokefs/fabric/spoke/internal/remote"
	"github.com/spokefs/spokefs/fabric/spoke/internal/writeback"
)

// Hub is what this package needs of remote.Client.
type Hub interface {
	AwaitSession(context.Context) (*remote.Session, error)
	Current() *remote.Session
	Send(context.Context, ...namespace.Op) ([]namespace.OpResult, error)
	SendIn(context.Context, *remote.Session, ...namespace.Op) ([]namespace.OpResult, error)
	SendOnPublishSlot(*remote.Session, fabric.Ino, ...namespace.Op) (namespace.OpResult, error)
}

// Deps are the parts that a Manager uses.
type Deps struct {
	*env.Env
	Meta  *meta.Cache
	Locks *locktable.Current
	Hub   Hub
	Files *writeback.Writer
}

// Manager has the locks of one namespace at one node. It is safe for concurrent use.
type Manager struct {
	Deps
	cached *lockCache

	checked atomic.Pointer[locktable.Table] // the last one for which parkLostWrites has succeeded
	fences  writerFences
}

// New returns a Manager without locks. shared is spoke.Config.Shared.
func New(d Deps, shared time.Duration) *Manager {
	return &Manager{Deps: d, cached: newLockCache(d.Env, sessionHub{d.Hub}, shared)}
}

// sessionHub implements hub.
type sessionHub struct{ Hub }

func (sessionHub) MayGrantLocks(ss *remote.Session, ino fabric.Ino) bool {
	return ss.MayGrantLocks(ino)
}

// Request is a call about one owner's locks on a file.
type Request struct {
	Ino   fabric.Ino
	Lock  fabric.Lock
	Mount locktable.Mount
	// Reclaims means that the client has had the lock all along, so it must stay even if the caller gives up.
	Reclaims bool
	// Guards means that the lock, if it is exclusive, protects the changes of Cover.
	Guards bool
	Cover  locktable.Cover
	// Holder is the program that locks through an open file, and FileLost is set when that file loses a lock. Both may be zero.
	Holder   locktable.Holder
	FileLost *atomic.Bool
}

// TryLock takes a lock, or returns Locked. Writes that have outlived an earlier lock are parked first, so the new
// holder never reads them.
func (lm *Manager) TryLock(ctx context.Context, r Request) error {
	return lm.run(ctx, r, func(t *locktable.Table, o *locktable.Owner, l fabric.Lock) (undo []namespace.Op, err error) {
		if err := lm.parkLostWrites(t); err != nil {
			return nil, err
		}
		if !l.Exclusive { // it may replace an exclusive lock
			if err := lm.publishLockedWrites(t, o, r.Ino, l); err != nil {
				return nil, err
			}
		}
		take := lm.take
		if lm.joinsWALIndex(r.Ino, l) {
			done, ok := o.Join(r.Mount, l)
			if !ok {
				return nil, lm.refuseWAL(r.Ino)
			}
			defer done()
			take = lm.joinWALIndex
		}
		if err := take(r.Ino, l); err != nil {
			return nil, err
		}
		lm.Locks.Forget(r.Ino, l)
		return lm.record(o, &r, l), nil
	})
}

// take takes a lock, or returns Locked.
func (lm *Manager) take(ino fabric.Ino, l fabric.Lock) error {
	res, err := lm.cached.run(ino, l.Kind, &namespace.Lock{Ino: ino, Lock: l})
	if err != nil {
		return err
	}
	return env.CodeError(res[0].Code)
}

// record enters a granted lock into the table, and returns the ops that undo it.
func (lm *Manager) record(o *locktable.Owner, r *Request, l fabric.Lock) (undo []namespace.Op) {
	undo = o.Took(r.Ino, l, r.FileLost)
	if l.Exclusive && r.Guards {
		r.Cover.Since = lm.Now()
		o.Guard(r.Cover, r.Holder)
	}
	return undo
}

// Unlock first publishes what was written under the lock. Every close calls it, so it is free for an owner without locks.
func (lm *Manager) Unlock(ctx context.Context, ino fabric.Ino, l fabric.Lock) error {
	defer lm.Locks.Forget(ino, l) // the session may be lost while this waits
	t := lm.Locks.Table()
	inherited := l.Kind == fabric.LockNFS && t.Inherited() // only the hub knows who has such locks
	if !inherited && t.Idle(locktable.Key{Ino: ino, Kind: l.Kind, Owner: l.Owner}) {
		return nil
	}
	return lm.run(ctx, Request{Ino: ino, Lock: l}, func(t *locktable.Table, o *locktable.Owner, l fabric.Lock) ([]namespace.Op, error) {
		if !inherited && len(o.Granted()) == 0 {
			return nil, nil
		}
		if err := lm.publishLockedWrites(t, o, ino, l); err != nil {
			return nil, err
		}
		res, err := lm.cached.run(ino, l.Kind, &namespace.Unlock{Ino: ino, Lock: l})
		if err == nil {
			err = env.CodeError(res[0].Code)
		}
		if err == nil || fabric.CodeOf(err) == fabric.Stale { // a file's locks end with it
			o.Freed(l)
		}
		return nil, err
	})
}

// Test is fabric.FS.TestLock.
func (lm *Manager) Test(ctx context.Context, ino fabric.Ino, l fabric.Lock) (fabric.Lock, bool, error) {
	l.File = nil
	res, err := lm.cached.test(ctx, &namespace.TestLock{Ino: ino, Lock: l})
	if err != nil {
		return fabric.Lock{}, false, err
	}
	r := res[0]
	if r.Code != fabric.Locked {
		return fabric.Lock{}, r.Code == fabric.OK, env.CodeError(r.Code)
	}
	if !lm.owns(&r.Lock) {
		r.Lock.PID = 0
	}
	return r.Lock.Lock, false, nil
}

// owns reports whether a lock belongs to this node.
func (lm *Manager) owns(h *namespace.GrantedLock) bool {
	return h.Session == lm.Hub.Current().Ticket.Session
}

// lockOp changes an owner's locks, and returns the ops that undo that.
type lockOp func(t *locktable.Table, o *locktable.Owner, l fabric.Lock) (undo []namespace.Op, err error)

// run runs the commands of one lock owner one at a time. If the caller gives up, the command still finishes and
// is undone before the owner's next one, unless it is a reclaim.
func (lm *Manager) run(ctx context.Context, r Request, do lockOp) error {
	ino, l := r.Ino, r.Lock
	if c := l.Check(); c != fabric.OK {
		return c
	}
	t := lm.Locks.Table()
	o, err := t.Enter(ctx, locktable.Key{Ino: ino, Kind: l.Kind, Owner: l.Owner})
	if err != nil {
		return env.ContextError(ctx)
	}
	l = l.Whole()
	l.File = nil
	done := make(chan error) // unbuffered: either the caller gets the result, or it is undone
	lm.Go(func() {
		defer t.Exit(o)
		before := o.Granted()
		undo, err := do(t, o, l)
		if err == nil && t.IsLost() { // the lock was lost with the session, or belongs to the next one
			lm.cached.run(ino, l.Kind, &namespace.Unlock{Ino: ino, Lock: l})
			err = fabric.Fenced
		}
		select {
		case done <- err:
		case <-ctx.Done():
			if err == nil && len(undo) > 0 && !r.Reclaims {
				if _, err := lm.cached.run(ino, l.Kind, undo...); err == nil {
					o.Restore(before)
				}
			}
		}
	})
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return env.ContextError(ctx)
	}
}

// Lose ends the locks of a lost session. Open files through which locks were taken fail from now on, and so do the
// writes behind the holders' fences. Unpublished data of exclusively locked files will be parked, even if it is older
// than the lock.
func (lm *Manager) Lose() {
	lm.cached.forgetLost()
	for _, ino := range lm.Locks.Lose() {
		if f := lm.Meta.File(ino); f != nil {
			f.LoseLock()
		}
	}
}
