// Package locktable tracks the advisory locks that a spoke node holds and waits for. The hub decides who gets a lock.
// The table tells the node which owners have anything to unlock, what is lost with a session, and who waits for whom.
package locktable

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// maxWaiters limits the callers of one node that wait for locks. The hub accepts twice as many.
const maxWaiters = 4096

// Table holds the locks and waiters of one session. It is safe for concurrent use.
type Table struct {
	lost                 chan struct{} // closed when the session is lost
	continued, inherited atomic.Bool
	guarding             atomic.Int32 // owners whose locks guard writes; changed under mu

	mu         sync.Mutex // guards the fields below; nothing that waits is called under it
	owners     map[Key]*Owner
	waits      map[fabric.Ino][]*Waiter
	count      int                 // waiters in total
	unreported map[fabric.Ino]bool // inodes whose waiters the hub must be told again
	reporting  map[fabric.Ino]bool // inodes with a report in flight
	kept       map[fabric.Ino][]fabric.Lock
	lostInos   []fabric.Ino  // the result of Lose
	guardsOf   map[Cover]int // the part of guarding for each user and job that have any
}

// New returns an empty table.
func New() *Table {
	return &Table{lost: make(chan struct{}), owners: map[Key]*Owner{}, waits: map[fabric.Ino][]*Waiter{},
		unreported: map[fabric.Ino]bool{}, reporting: map[fabric.Ino]bool{}, kept: map[fabric.Ino][]fabric.Lock{},
		guardsOf: map[Cover]int{}}
}

// Key identifies one owner's locks of one kind on one inode.
type Key struct {
	Ino   fabric.Ino
	Kind  fabric.LockKind
	Owner uint64
}

// Owner holds one owner's locks on one inode. Use it only between Enter and Exit.
type Owner struct {
	key     Key
	t       *Table
	users   int           // callers that have entered or wait to; Table.mu guards it
	busy    chan struct{} // semaphore of Enter; capacity 1
	granted namespace.Locks
	files   map[*atomic.Bool]bool // flags of the open files through which the locks were taken; Lose sets them
	guard   *guard                // nil unless Guard was called since the owner last had no lock
	guards  bool                  // it has a guard and an exclusive lock
	kept    bool                  // its locks are to pass to the next process
	mount   *Mount                // set by Join; Table.mu guards it
	joining bool                  // Join has succeeded, and the lock may not be in granted yet; likewise
}

// Waiter is a caller that waits for a lock.
type Waiter struct {
	ino       fabric.Ino
	lock      fabric.Lock
	available chan struct{} // capacity 1
}

func (w *Waiter) key() Key { return Key{w.ino, w.lock.Kind, w.lock.Owner} }

// Idle reports whether an owner holds no lock and is requesting none.
func (t *Table) Idle(key Key) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.owners[key] == nil
}

// SetContinued records whether the session is that of an earlier process.
func (t *Table) SetContinued(is bool) { t.continued.Store(is) }

// Continued returns what SetContinued has recorded.
func (t *Table) Continued() bool { return t.continued.Load() }

// SetInherited records whether the hub may have locks of NFS clients from an earlier process, which the table lacks.
func (t *Table) SetInherited(may bool) { t.inherited.Store(may) }

// Inherited returns what SetInherited has recorded.
func (t *Table) Inherited() bool { return t.inherited.Load() }

// OutlivesProcess reports whether the session has locks whose owners will still be there when this process has ended.
// Locks that move with their client do not need the session.
func (t *Table) OutlivesProcess() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, o := range t.owners {
		if slices.ContainsFunc(o.granted, func(h namespace.GrantedLock) bool { return o.kept || h.Kind == fabric.LockNFS && !h.Moves() }) {
			return true
		}
	}
	return t.Inherited()
}

// Enter waits for exclusive use of an owner's locks. The only error is that of ctx.
func (t *Table) Enter(ctx context.Context, key Key) (*Owner, error) {
	t.mu.Lock()
	o := t.owners[key]
	if o == nil {
		o = &Owner{key: key, t: t, busy: make(chan struct{}, 1), files: map[*atomic.Bool]bool{}}
		t.owners[key] = o
	}
	o.users++
	t.mu.Unlock()
	select {
	case o.busy <- struct{}{}:
		return o, nil
	case <-ctx.Done():
		t.mu.Lock()
		defer t.mu.Unlock()
		t.unrefLocked(o)
		return nil, ctx.Err()
	}
}

// Exit ends the use that Enter began.
func (t *Table) Exit(o *Owner) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.unrefLocked(o)
	<-o.busy
}

// unrefLocked forgets an owner once it has neither users nor locks.
func (t *Table) unrefLocked(o *Owner) {
	if o.users--; o.users == 0 && len(o.granted) == 0 {
		delete(t.owners, o.key)
	}
}

// IsLost reports whether Lose has been called.
func (t *Table) IsLost() bool {
	select {
	case <-t.lost:
		return true
	default:
		return false
	}
}

// Took records a granted lock and returns the ops that would restore the previous locks. If fileLost is not nil, Lose
// sets it.
func (o *Owner) Took(ino fabric.Ino, l fabric.Lock, fileLost *atomic.Bool) (undo []namespace.Op) {
	o.t.mu.Lock()
	defer o.t.mu.Unlock()
	before := slices.Clone(o.granted)
	slices.SortFunc(before, func(a, b namespace.GrantedLock) int { return cmp.Compare(a.Start, b.Start) })
	free := func(from, end uint64) {
		gap := l
		gap.Start, gap.End = from, end
		undo = append(undo, &namespace.Unlock{Ino: ino, Lock: gap})
	}
	at, done := l.Start, false // undo covers the range before at
	for _, h := range before {
		if !h.Meets(&l) {
			continue
		}
		h.Start, h.End = max(h.Start, l.Start), min(h.End, l.End)
		if at < h.Start {
			free(at, h.Start-1)
		}
		undo = append(undo, &namespace.Lock{Ino: ino, Lock: h.Lock})
		at, done = h.End+1, h.End == l.End
	}
	if !done {
		free(at, l.End)
	}
	o.setLocked(o.granted.With(namespace.GrantedLock{Lock: l}))
	if fileLost != nil {
		o.files[fileLost] = true
	}
	return undo
}

// Freed records that a range was unlocked.
func (o *Owner) Freed(l fabric.Lock) {
	o.t.mu.Lock()
	defer o.t.mu.Unlock()
	o.setLocked(o.granted.Without(namespace.GrantedLock{Lock: l}))
}

// setLocked replaces the owner's locks.
func (o *Owner) setLocked(granted namespace.Locks) {
	o.granted = granted
	guards := o.guard != nil && AnyExclusive(o.granted)
	switch {
	case guards && !o.guards:
		o.t.countGuardLocked(o.guard.Cover, 1)
	case !guards && o.guards:
		o.t.countGuardLocked(o.guard.Cover, -1)
	}
	o.guards = guards
	if len(granted) == 0 {
		clear(o.files)
		o.guard = nil
	}
}

// AnyExclusive reports whether one of the locks is exclusive.
func AnyExclusive(locks namespace.Locks) bool {
	return slices.ContainsFunc(locks, func(h namespace.GrantedLock) bool { return h.Exclusive })
}

// Restore resets the owner's locks after the ops from Took were applied.
func (o *Owner) Restore(before namespace.Locks) {
	o.t.mu.Lock()
	defer o.t.mu.Unlock()
	o.setLocked(before)
}

// AddWaiter registers a waiter. It returns Loop if waiting would deadlock, and NoSpace if there are too many waiters.
func (t *Table) AddWaiter(ino fabric.Ino, l fabric.Lock) (*Waiter, error) {
	l.File = nil
	w := &Waiter{ino: ino, lock: l.Whole(), available: make(chan struct{}, 1)}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.count == maxWaiters {
		return nil, fabric.NoSpace
	}
	if t.deadlockedLocked(w) {
		return nil, fabric.Loop
	}
	t.count++
	t.waits[ino] = append(t.waits[ino], w)
	return w, nil
}

// Deadlocked reports whether a waiter has become part of a deadlock.
func (t *Table) Deadlocked(w *Waiter) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.deadlockedLocked(w)
}

// deadlockedLocked reports whether the local owners that block w are waiting for w's owner, directly or indirectly. As
// in Linux, flock locks do not count.
func (t *Table) deadlockedLocked(w *Waiter) bool {
	if w.lock.Kind == fabric.LockFlock || !t.hasRangeLockLocked(w.lock.Owner) {
		return false
	}
	seen := map[uint64]bool{}
	for todo := []*Waiter{w}; len(todo) > 0; {
		at := todo[0]
		todo = todo[1:]
		for key, o := range t.owners {
			if key.Ino != at.ino || key.Kind == fabric.LockFlock || seen[key.Owner] {
				continue
			}
			if _, inTheWay := o.granted.Conflict(namespace.GrantedLock{Lock: at.lock}); !inTheWay {
				continue
			}
			if key.Owner == w.lock.Owner {
				return true
			}
			seen[key.Owner] = true
			todo = append(todo, t.waitersOfLocked(key.Owner)...)
		}
	}
	return false
}

// hasRangeLockLocked reports whether an owner holds a byte-range lock on any inode.
func (t *Table) hasRangeLockLocked(number uint64) bool {
	for key, o := range t.owners {
		if key.Kind != fabric.LockFlock && key.Owner == number && len(o.granted) > 0 {
			return true
		}
	}
	return false
}

// waitersOfLocked returns an owner's waiters for byte-range locks.
func (t *Table) waitersOfLocked(number uint64) (out []*Waiter) {
	for _, list := range t.waits {
		for _, w := range list {
			if w.lock.Kind != fabric.LockFlock && w.lock.Owner == number {
				out = append(out, w)
			}
		}
	}
	return out
}

// RemoveWaiter ends a wait.
func (t *Table) RemoveWaiter(w *Waiter) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.count--
	list := slices.DeleteFunc(t.waits[w.ino], func(x *Waiter) bool { return x == w })
	if t.waits[w.ino] = list; len(list) == 0 {
		delete(t.waits, w.ino)
	}
}

// Wake signals an owner's waiters, and reports whether there were any.
func (t *Table) Wake(key Key) (any bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, w := range t.waits[key.Ino] {
		if w.key() != key {
			continue
		}
		any = true
		select {
		case w.available <- struct{}{}:
		default:
		}
	}
	return any
}

// NeedReport records that the hub must be told an inode's waiters. If it returns true, the caller must call NextReport
// until there is no more to send.
func (t *Table) NeedReport(ino fabric.Ino) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.unreported[ino] = true
	mine := !t.reporting[ino]
	t.reporting[ino] = true
	return mine
}

// NextReport returns the locks that are waited for on an inode. more is false if the hub is up to date.
func (t *Table) NextReport(ino fabric.Ino) (list []fabric.Lock, more bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.unreported[ino] {
		delete(t.reporting, ino)
		return nil, false
	}
	delete(t.unreported, ino)
	for _, w := range t.waits[ino] {
		list = append(list, w.lock)
	}
	return append(list, t.kept[ino]...), true
}

// WaitedFor returns the inodes that have waiters.
func (t *Table) WaitedFor() (out []fabric.Ino) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for ino := range t.waits {
		out = append(out, ino)
	}
	return out
}

// Lose ends all locks and waits, and returns the inodes that were locked exclusively.
func (t *Table) Lose() (exclusive []fabric.Ino) {
	t.mu.Lock()
	defer t.mu.Unlock()
	close(t.lost)
	for _, o := range t.owners {
		for lost := range o.files {
			lost.Store(true)
		}
		if o.guards && o.guard.Writers != nil {
			o.guard.Writers.raise(o.guard.Job)
		}
		if AnyExclusive(o.granted) {
			exclusive = append(exclusive, o.key.Ino)
		}
	}
	t.lostInos = exclusive
	return exclusive
}

// LostExclusive reports whether an inode was locked exclusively when Lose was called.
func (t *Table) LostExclusive(ino fabric.Ino) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Contains(t.lostInos, ino)
}

// Granted returns the owner's locks.
func (o *Owner) Granted() namespace.Locks { return o.granted }

// Available is signalled when the hub says that the waiter's lock may be free.
func (w *Waiter) Available() <-chan struct{} { return w.available }

// Lost is closed when the session, and with it every lock in the table, is lost.
func (t *Table) Lost() <-chan struct{} { return t.lost }
