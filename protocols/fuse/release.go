package fuse

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/spokefs/spokefs/fabric"
)

// flock and open-file-description locks belong to an open file, and end with its last descriptor. The kernel
// tells us that with a RELEASE, which close does not wait for and which names no owner of the latter kind.

// releaseDelay is how long after a close the kernel's RELEASE is waited for. If none comes, the file has
// another descriptor.
const releaseDelay = 250 * time.Millisecond

// fileLocks tracks the locks that were asked for through one open file. lockTracker.mu guards it.
type fileLocks struct {
	// owners are those of fcntl locks. A process is removed when it closes the file, so that at the release only
	// the open file description is left.
	owners    map[uint64]bool
	closed    time.Time     // when a descriptor was last closed
	releasing bool          // its RELEASE has come
	released  chan struct{} // closed when its locks are free; nil if it never asked for one

	recording sync.Mutex // orders the changes of its lock flags in a kept mount's table; taken without lockTracker.mu
}

// lockTracker frees an open file's locks when it is released. A file is tracked from before its first request for a lock
// until its locks are free.
type lockTracker struct {
	*requests
	handles *handleTable

	mu      sync.Mutex             // guards locking and all fileLocks; never held during a call to the portal
	locking map[uint64][]*openFile // by node: the open files through which locks were asked for
}

// noteLock records that a lock is asked for through an open file.
func (lt *lockTracker) noteLock(in *fuse.LkIn) {
	if o := lt.handles.file(in.Fh); o != nil {
		lt.track(in.NodeId, o, lockKind(in), in.Owner)
	}
}

// track makes the release of an open file free an owner's locks.
func (lt *lockTracker) track(node uint64, o *openFile, kind fabric.LockKind, owner uint64) {
	lt.mu.Lock()
	defer lt.mu.Unlock()
	if o.locks.released == nil {
		o.locks.owners = map[uint64]bool{}
		o.locks.released = make(chan struct{})
		lt.locking[node] = append(lt.locking[node], o)
	}
	if kind == fabric.LockPosix {
		o.locks.owners[owner] = true
	}
}

// noteClose records that a process has closed a descriptor, and whether its fcntl locks were freed.
func (lt *lockTracker) noteClose(in *fuse.FlushIn, unlocked bool) {
	o := lt.handles.file(in.Fh)
	lt.mu.Lock()
	defer lt.mu.Unlock()
	if o != nil && o.locks.released != nil {
		o.locks.closed = time.Now()
		if unlocked {
			delete(o.locks.owners, in.LockOwner)
		}
	}
}

// release frees the locks that belong to an open file, which may be nil.
func (lt *lockTracker) release(cancel <-chan struct{}, in *fuse.ReleaseIn, o *openFile) {
	var owners []uint64
	lt.mu.Lock()
	tracked := o != nil && o.locks.released != nil
	if tracked {
		o.locks.releasing = true
		owners = slices.Sorted(maps.Keys(o.locks.owners))
	}
	lt.mu.Unlock()
	if in.ReleaseFlags&fuse.FUSE_RELEASE_FLOCK_UNLOCK != 0 {
		lt.unlock(cancel, &in.InHeader, fabric.LockFlock, in.LockOwner)
	}
	for _, owner := range owners {
		lt.unlock(cancel, &in.InHeader, fabric.LockPosix, owner)
	}
	if !tracked {
		return
	}
	lt.mu.Lock()
	defer lt.mu.Unlock()
	close(o.locks.released)
	lt.locking[in.NodeId] = slices.DeleteFunc(lt.locking[in.NodeId], func(x *openFile) bool { return x == o })
	if len(lt.locking[in.NodeId]) == 0 {
		delete(lt.locking, in.NodeId)
	}
}

// closedLockers returns the other open files of a lock's node that asked for locks and were closed since, so
// that their release may be on its way.
func (lt *lockTracker) closedLockers(in *fuse.LkIn) (closed []*openFile) {
	asking := lt.handles.file(in.Fh)
	lt.mu.Lock()
	defer lt.mu.Unlock()
	for _, o := range lt.locking[in.NodeId] {
		if o != asking && (o.locks.releasing || time.Since(o.locks.closed) < releaseDelay) {
			closed = append(closed, o)
		}
	}
	return closed
}

// awaitReleases waits for the release of files that were closed, and reports whether any was released. It gives up on a
// release that has not begun within patience.
func (lt *lockTracker) awaitReleases(ctx context.Context, closed []*openFile, patience time.Duration) (freed bool) {
	begun, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	for _, o := range closed {
		select {
		case <-o.locks.released:
		case <-begun.Done():
		}
		lt.mu.Lock()
		releasing := o.locks.releasing
		lt.mu.Unlock()
		if !releasing {
			continue
		}
		select {
		case <-o.locks.released:
			freed = true
		case <-ctx.Done():
			return false
		}
	}
	return freed
}

// unlock frees all of an owner's locks of one kind on a file.
func (lt *lockTracker) unlock(cancel <-chan struct{}, h *fuse.InHeader, kind fabric.LockKind, owner uint64) fuse.Status {
	ctx := lt.beginChange(cancel, h.Pid)
	defer ctx.end()
	return lt.unlockIn(ctx, h.NodeId, kind, owner)
}

// unlockIn is unlock within a request that has begun.
func (lt *lockTracker) unlockIn(ctx *request, node uint64, kind fabric.LockKind, owner uint64) fuse.Status {
	if lt.readOnly {
		return fuse.OK // the kernel keeps the locks of such a mount
	}
	return lt.lockStatus(lt.locker().Unlock(ctx, lt.ino(node), fabric.Lock{Kind: kind, End: fabric.LockEnd, Owner: owner}))
}
