package dirty

import (
	"github.com/spokefs/spokefs/cache/journal"
	"github.com/spokefs/spokefs/fabric"
)

// A change that is made under an exclusive lock has the tag of its session. It must not be published in another session, because
// somebody else may have had the lock in between.

// soleUser names the user who has made some changes. The zero value stands for several users, or for an earlier process.
type soleUser struct {
	uid   uint32
	known bool
}

// noteLockingUserLocked must come before the write is applied.
func (f *File) noteLockingUserLocked(w *Write) {
	user := soleUser{w.User, true}
	switch {
	case w.LockedIn == 0:
	case !f.underLockLocked():
		f.lockedBy = user
	case f.lockedBy != user:
		f.lockedBy = soleUser{}
	}
}

func (f *File) noteLockTagLocked(r *journal.Record) {
	if r.LockedIn == 0 {
		return
	}
	if f.underLockLocked() && f.lockedIn != r.LockedIn {
		f.lockLost = true
	}
	f.lockedIn = r.LockedIn
	f.lockedSeq = r.Seq
}

// underLockLocked reports whether an unpublished change was made under a lock.
func (f *File) underLockLocked() bool { return f.hasRecordUpToLocked(f.lockedSeq) }

func (f *File) outlivedLockLocked(session uint32) bool {
	return f.lockLost || f.underLockLocked() && f.lockedIn != session
}

// OutlivedLock reports whether an unpublished change was made under a lock that the session with this tag does not have.
func (f *File) OutlivedLock(session uint32) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.outlivedLockLocked(session)
}

// WrittenUnderLock reports whether one of some users may have made an unpublished change under a lock. It passes over a large
// upload that was under way before since.
func (f *File) WrittenUnderLock(since fabric.Instant, includes func(uid uint32) bool) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	earlier := f.dirtySince < since && f.writtenLocked() > f.batch
	byAnotherUser := f.lockedBy.known && !includes(f.lockedBy.uid)
	return f.underLockLocked() && !earlier && !byAnotherUser
}

// LoseLock makes all unpublished changes count as having outlived a lock.
func (f *File) LoseLock() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.lockLost = f.dirty
}
