package spoke

import (
	"context"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/caller"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/env"
	"github.com/spokefs/spokefs/fabric/spoke/internal/locks"
	"github.com/spokefs/spokefs/fabric/spoke/internal/locktable"
)

// TryLock takes a lock, or returns Locked.
func (v *view) TryLock(ctx context.Context, ino fabric.Ino, l fabric.Lock) error {
	if err := v.checkLockable(l.Kind == fabric.LockNFS && !l.Exclusive); err != nil {
		return err
	}
	through, _ := l.File.(*handle)
	r := v.lockRequest(ino, l, through, caller.Group(ctx))
	if through != nil {
		r.Cover.Job = through.v.job(ctx)
	}
	r.Mount = locktable.Mount{Local: v.who.From, Machine: caller.Machine(ctx)}
	r.Reclaims = caller.Reclaims(ctx)
	ctx, cancel := v.withFailAfter(ctx)
	defer cancel()
	return v.s.parts.Locks.TryLock(ctx, r)
}

// lockRequest describes a call for a lock. through may be nil, and group, the caller's process group, may be 0.
func (v *view) lockRequest(ino fabric.Ino, l fabric.Lock, through *handle, group uint32) locks.Request {
	// A lock on the root is a claim on the portal, which lasts as long as its mount.
	r := locks.Request{Ino: ino, Lock: l, Guards: ino != v.p.root, Cover: locktable.Cover{User: v.who.UID}}
	if through != nil {
		r.Cover.User = through.v.who.UID // a mount takes all locks as root
		r.FileLost = &through.lockLost
		r.Holder = locktable.Holder{Writers: through.v.writerFences(), Closed: &through.closed, Group: group}
	}
	return r
}

// writerFences returns the record of the exclusive locks that the caller's user loses.
func (v *view) writerFences() *locktable.Fences { return v.s.parts.Locks.Fences(v.p.name, v.who.UID) }

// Lock implements fabric.FS.
func (v *view) Lock(ctx context.Context, ino fabric.Ino, l fabric.Lock) error {
	ctx, cancel := v.withFailAfter(ctx)
	defer cancel()
	return v.s.parts.Locks.Wait(ctx, ino, l, func() error { return v.TryLock(ctx, ino, l) })
}

// Unlock implements fabric.FS.
func (v *view) Unlock(ctx context.Context, ino fabric.Ino, l fabric.Lock) error {
	ctx, cancel := v.withFailAfter(ctx)
	defer cancel()
	return v.s.parts.Locks.Unlock(ctx, ino, l)
}

// TestLock implements fabric.FS.
func (v *view) TestLock(ctx context.Context, ino fabric.Ino, l fabric.Lock) (fabric.Lock, bool, error) {
	if err := v.checkLockable(l.Kind == fabric.LockNFS); err != nil {
		return fabric.Lock{}, false, err
	}
	ctx, cancel := v.withFailAfter(ctx)
	defer cancel()
	return v.s.parts.Locks.Test(ctx, ino, l)
}

// KeepInheritedLocks tells the spoke that its session may have locks that an earlier process took for NFS clients.
// Close then leaves the session open, until ReleaseInheritedLocks has succeeded. It returns false if that
// process's session has ended, and its locks with it.
func (s *Spoke) KeepInheritedLocks() (kept bool) {
	t := s.parts.Held.Table()
	t.SetInherited(t.Continued())
	return t.Continued()
}

// ReleaseInheritedLocks frees the locks of NFS clients that an earlier process took and this one has not taken again.
func (s *Spoke) ReleaseInheritedLocks(ctx context.Context) error {
	if s.access.Load().readOnly { // the hub would refuse; such a session cannot have taken any
		s.parts.Held.Table().SetInherited(false)
		return nil
	}
	res, err := s.parts.Hub.Send(ctx, &namespace.Unlock{Lock: fabric.Lock{Kind: fabric.LockNFS}})
	if err != nil {
		return err
	}
	s.parts.Held.Table().SetInherited(false)
	return env.CodeError(res[0].Code)
}

// Locks returns the locks of the owners that have locked through this file. fenced means that the file has lost a lock, or
// takes no more writes because its user has.
func (h *handle) Locks() (locks []fabric.Lock, fenced bool) {
	locks = h.s.parts.Held.Table().Through(&h.lockLost)
	return locks, h.WritesFenced()
}

// KeepLocks makes Spoke.Close leave those locks to the next process.
func (h *handle) KeepLocks() { h.s.parts.Held.Table().Keep(&h.lockLost) }

// ReclaimLock takes over a lock that the previous process has kept. It fails if anybody else can have had the lock in between.
func (h *handle) ReclaimLock(ctx context.Context, l fabric.Lock) error {
	ctx, cancel := h.v.withFailAfter(ctx)
	defer cancel()
	return h.s.parts.Locks.Reclaim(ctx, h.v.lockRequest(h.ino, l, h, 0))
}
