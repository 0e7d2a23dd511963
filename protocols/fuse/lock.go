package fuse

import (
	"cmp"
	"context"
	"math"
	"syscall"

	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/spokefs/spokefs/fabric"
)

// locker returns the view that locks are taken with: the kernel has checked how the file is open.
func (c *connection) locker() fabric.FS { return c.portal.As(fabric.Cred{From: c.from}) }

// lock converts the kernel's description of a lock.
func (f *files) lock(in *fuse.LkIn) fabric.Lock {
	l := fabric.Lock{Kind: lockKind(in), Exclusive: in.Lk.Typ == syscall.F_WRLCK,
		Start: in.Lk.Start, End: in.Lk.End, Owner: in.Owner, PID: in.Lk.Pid}
	if o := f.handles.file(in.Fh); o != nil {
		l.File = o.file
	}
	return l
}

func lockKind(in *fuse.LkIn) fabric.LockKind {
	if in.LkFlags&fuse.FUSE_LK_FLOCK != 0 {
		return fabric.LockFlock
	}
	return fabric.LockPosix
}

// lockStatus differs from status where fcntl has errors of its own.
func (rs *requests) lockStatus(err error) fuse.Status {
	switch fabric.CodeOf(err) {
	case fabric.NoSpace:
		return fuse.Status(syscall.ENOLCK)
	case fabric.Loop:
		return fuse.Status(syscall.EDEADLK)
	}
	return rs.status(err)
}

// setLockStatus is lockStatus for taking a lock. On a portal that has become read-only, readers get their shared locks as
// they do on a read-only mount: without binding other sites.
func (rs *requests) setLockStatus(in *fuse.LkIn, err error) fuse.Status {
	if in.Lk.Typ == syscall.F_RDLCK && fabric.CodeOf(err) == fabric.ReadOnly {
		return fuse.OK
	}
	return rs.lockStatus(err)
}

// GetLk tests a lock. Like SetLk, it waits for the release of files that were just closed before it reports a conflict.
func (f *files) GetLk(cancel <-chan struct{}, in *fuse.LkIn, out *fuse.LkOut) fuse.Status {
	ctx := f.begin(cancel, in.Pid)
	defer ctx.end()
	closed := f.locks.closedLockers(in)
	l, free, err := f.locker().TestLock(ctx, f.ino(in.NodeId), f.lock(in))
	if err == nil && !free && f.locks.awaitReleases(ctx, closed, releaseDelay) {
		l, free, err = f.locker().TestLock(ctx, f.ino(in.NodeId), f.lock(in))
	}
	if fabric.CodeOf(err) == fabric.ReadOnly { // see setLockStatus
		free = true
	} else if err != nil {
		return f.lockStatus(err)
	}
	out.Lk = fuse.FileLock{Typ: syscall.F_UNLCK}
	if !free {
		out.Lk = fuse.FileLock{Start: l.Start, End: min(l.End, math.MaxInt64), Typ: syscall.F_RDLCK, Pid: l.PID}
		if l.Exclusive {
			out.Lk.Typ = syscall.F_WRLCK
		}
	}
	return fuse.OK
}

// SetLk takes or frees a lock. Before it reports a conflict, it waits for the release of files that were just
// closed.
func (f *files) SetLk(cancel <-chan struct{}, in *fuse.LkIn) fuse.Status {
	ctx := f.beginChange(cancel, in.Pid)
	defer ctx.end()
	if in.Lk.Typ == syscall.F_UNLCK {
		err := f.locker().Unlock(ctx, f.ino(in.NodeId), f.lock(in))
		f.kept.recordUnlock(f.handles.file(in.Fh))
		return f.lockStatus(err)
	}
	f.locks.noteLock(in)
	closed := f.locks.closedLockers(in) // before the attempt: a release may finish right after it
	err := f.locker().TryLock(ctx, f.ino(in.NodeId), f.lock(in))
	if fabric.CodeOf(err) == fabric.Locked && f.locks.awaitReleases(ctx, closed, releaseDelay) {
		err = f.locker().TryLock(ctx, f.ino(in.NodeId), f.lock(in))
	}
	return f.setLockStatus(in, f.kept.recordLock(in, f.lock(in), err))
}

// SetLkw implements fuse.RawFileSystem: it waits until the kernel interrupts it.
func (f *files) SetLkw(cancel <-chan struct{}, in *fuse.LkIn) fuse.Status {
	if in.Lk.Typ == syscall.F_UNLCK {
		return f.SetLk(cancel, in)
	}
	f.locks.noteLock(in)
	ctx := &request{interrupt: cancel, thread: in.Pid, direct: f.relay == nil} // no grace: a signal is how this wait is meant to end
	if f.handover != nil {
		ctx.abandoned = f.handover.leaving
	}
	defer ctx.end()
	l := f.lock(in)
	if l.Kind == fabric.LockFlock && l.Exclusive { // a program that closes and locks again should not queue at the hub behind itself
		f.locks.awaitReleases(ctx, f.locks.closedLockers(in), releaseDelay/10)
	}
	return f.setLockStatus(in, f.kept.recordLock(in, l, f.locker().Lock(ctx, f.ino(in.NodeId), l)))
}

// Flush implements fuse.RawFileSystem. A process that closes any descriptor of a file loses its fcntl locks on it.
func (f *files) Flush(cancel <-chan struct{}, in *fuse.FlushIn) fuse.Status {
	if f.noOpen.Load() {
		return fuse.ENOSYS // the kernel does not ask again
	}
	ctx := f.beginClose(cancel, in.Pid) // programs take EINTR from close for success
	defer ctx.end()
	written := fuse.OK
	if o := f.handles.file(in.Fh); o != nil && o.write {
		written = f.finishWrites(ctx, o)
	}
	unlocked := f.locks.unlockIn(ctx, in.NodeId, fabric.LockPosix, in.LockOwner) // a failed close still closes the descriptor
	f.locks.noteClose(in, unlocked == fuse.OK)
	f.kept.recordUnlock(f.handles.file(in.Fh))
	return cmp.Or(written, unlocked)
}

// awaitedFile is a file whose close may have to wait for its upload.
type awaitedFile interface {
	AwaitClose(context.Context) error
}

// finishWrites tells the portal of a close. That cannot be left to the release, because the program's next call may come first.
func (f *files) finishWrites(ctx *request, o *openFile) fuse.Status {
	ctx.opener = o.opener
	file := o.file
	var synced, closed error
	if f.portal.Policy().SyncOnClose || fabric.IsControlFile(file) {
		synced = file.Sync(ctx)
	}
	awaited, waits := file.(awaitedFile)
	if waits {
		closed = awaited.AwaitClose(ctx)
	}
	if file, ok := file.(fabric.Finisher); ok && (!waits || ctx.exited.Load()) { // the job's next command may rely on the file
		file.Finish()
	}
	return f.status(cmp.Or(synced, closed))
}
