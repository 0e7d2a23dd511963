package locktable

import (
	"maps"
	"slices"
	"sync/atomic"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/jobs"
)

// Holder describes the program that has taken a lock through an open file. It is zero for other locks.
type Holder struct {
	Writers *Fences      // of the file's user
	Closed  *atomic.Bool // says whether that file has been closed
	Group   uint32       // the process group, or 0 if it is not known
}

// guard describes an owner whose exclusive locks protect writes.
type guard struct {
	Holder
	Cover
}

// Cover says which changes an exclusive lock protects: those that its user has made on this node, in the jobs that Job covers.
// Root counts as every user, because it can become any. The locks of NFS clients are taken as root.
type Cover struct {
	User  uint32
	Job   *jobs.Job      // nil if it is unknown
	Since fabric.Instant // when the owner took its first exclusive lock
}

const root = 0

// Includes reports whether the lock may protect a user's changes.
func (c Cover) Includes(uid uint32) bool { return c.User == uid || c.User == root }

// Guard records that the exclusive lock which the owner has just taken protects writes.
func (o *Owner) Guard(c Cover, h Holder) {
	o.t.mu.Lock()
	defer o.t.mu.Unlock()
	if !o.guards {
		o.guard = &guard{h, c}
		o.setLocked(o.granted)
	}
}

func (t *Table) countGuardLocked(c Cover, by int) {
	c.Since = 0
	t.guarding.Add(int32(by))
	t.guardsOf[c] += by
	if t.guardsOf[c] == 0 {
		delete(t.guardsOf, c)
	}
}

// Guarding reports whether any lock protects the changes that a user makes in a job, which may be nil.
func (t *Table) Guarding(uid uint32, j *jobs.Job) bool {
	if t.guarding.Load() == 0 { // most writes need no mutex
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for c := range t.guardsOf {
		if c.Includes(uid) && c.Job.Covers(j) {
			return true
		}
	}
	return false
}

// Guards reports whether the owner has a lock in l's range that protects writes, and which writes.
func (o *Owner) Guards(l fabric.Lock) (c Cover, ok bool) {
	if !o.guards {
		return c, false
	}
	return o.guard.Cover, slices.ContainsFunc(o.granted, func(h namespace.GrantedLock) bool { return h.Exclusive && h.Meets(&l) })
}

// Has reports whether the owner has exactly this lock.
func (o *Owner) Has(l fabric.Lock) bool {
	return slices.ContainsFunc(o.granted, func(h namespace.GrantedLock) bool { return h.Lock == l })
}

// Through returns the locks of the owners that have locked through an open file, which is named by its flag.
func (t *Table) Through(fileLost *atomic.Bool) (locks []fabric.Lock) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, o := range t.owners {
		if o.files[fileLost] {
			locks = o.appendLocks(locks)
		}
	}
	return locks
}

func (o *Owner) appendLocks(locks []fabric.Lock) []fabric.Lock {
	for _, h := range o.granted {
		locks = append(locks, h.Lock)
	}
	return locks
}

// Keep records that the locks which Through returns are to pass to the next process.
func (t *Table) Keep(fileLost *atomic.Bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for key, o := range t.owners {
		if o.files[fileLost] && !o.kept {
			o.kept = true
			t.kept[key.Ino] = o.appendLocks(t.kept[key.Ino])
		}
	}
}

// Kept returns the locks that Keep has recorded. The caller must not change the lists.
func (t *Table) Kept() map[fabric.Ino][]fabric.Lock {
	t.mu.Lock()
	defer t.mu.Unlock()
	return maps.Clone(t.kept)
}
