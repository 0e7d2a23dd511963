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

// maxWaiters is how many callers of a node may wait for locks; the hub takes twice as many.
const maxWaiters = 4096

// Table is what the callers of this node have locked in one session, and wait for. The hub decides;
// this is to know who has anything to free, who loses what with the session, and who waits for whom.
type Table struct {
	lost chan struct{} // closed when the session is lost

	mu         sync.Mutex // guards what follows, but for the inside of owners; nothing is called under it
	owners     map[Key]*Owner
	waits      map[fabric.Ino][]*Waiter
	count      int                 // of waits
	unreported map[fabric.Ino]bool // what the hub has to be told of
	reporting  map[fabric.Ino]bool // a call about it is under way
}

// New returns an empty table.
func New() *Table {
	return &Table{lost: make(chan struct{}), owners: map[Key]*Owner{}, waits: map[fabric.Ino][]*Waiter{},
		unreported: map[fabric.Ino]bool{}, reporting: map[fabric.Ino]bool{}}
}

type Key struct {
	Ino   fabric.Ino
	Kind  fabric.LockKind
	Owner uint64
}

// Owner is what one owner has locked of an inode. Who has taken busy may touch the rest, but users.
type Owner struct {
	key     Key
	t       *Table
	users   int           // under locks.mu: those who have it or wait for it
	busy    chan struct{} // room for one
	granted namespace.Locks
	files   map[*atomic.Bool]bool // that the locks were taken fileLost
}

// Waiter is a caller that waits for a lock.
type Waiter struct {
	ino       fabric.Ino
	lock      fabric.Lock
	available chan struct{} // room for one
}

func (w *Waiter) key() Key { return Key{w.ino, w.lock.Kind, w.lock.Owner} }

// Idle says whether an owner has no lock and asks for none.
func (t *Table) Idle(key Key) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.owners[key] == nil
}

// Enter waits until nobody else does anything with an owner's locks.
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

// Exit lets the next one in.
func (t *Table) Exit(o *Owner) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.unrefLocked(o)
	<-o.busy
}

// unrefLocked forgets an owner whom nobody uses and who has nothing. mu is held.
func (t *Table) unrefLocked(o *Owner) {
	if o.users--; o.users == 0 && len(o.granted) == 0 {
		delete(t.owners, o.key)
	}
}

// IsLost says whether the session of the locks was lost.
func (t *Table) IsLost() bool {
	select {
	case <-t.lost:
		return true
	default:
		return false
	}
}

// Took notes a lock, and the open file it was taken fileLost (or nil); it gives the ops that lead back
// to what was locked before.
func (o *Owner) Took(ino fabric.Ino, l fabric.Lock, fileLost *atomic.Bool) (undo []namespace.Op) {
	o.t.mu.Lock()
	defer o.t.mu.Unlock()
	before := slices.Clone(o.granted)
	slices.SortFunc(before, func(a, b namespace.Held) int { return cmp.Compare(a.Start, b.Start) })
	free := func(from, end uint64) {
		gap := l
		gap.Start, gap.End = from, end
		undo = append(undo, &namespace.Unlock{Ino: ino, Lock: gap})
	}
	at, done := l.Start, false // up to where the way back is known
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
	o.granted = o.granted.With(namespace.Held{Lock: l})
	if fileLost != nil {
		o.files[fileLost] = true
	}
	return undo
}

// Freed notes that a range is free.
func (o *Owner) Freed(l fabric.Lock) {
	o.t.mu.Lock()
	defer o.t.mu.Unlock()
	if o.granted = o.granted.Without(namespace.Held{Lock: l}); len(o.granted) == 0 {
		clear(o.files)
	}
}

// Restore notes that a lock was undone.
func (o *Owner) Restore(before namespace.Locks) {
	o.t.mu.Lock()
	defer o.t.mu.Unlock()
	o.granted = before
}

// AddWaiter makes a waiter. Loop: it would wait for itself; NoSpace: too many wait.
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

// Deadlocked says whether a waiter waits for itself by now.
func (t *Table) Deadlocked(w *Waiter) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.deadlockedLocked(w)
}

// deadlockedLocked says whether those in w's way, at this node, wait for w's owner, over others or not. Only
// fcntl locks are looked at, as in Linux. mu is held.
func (t *Table) deadlockedLocked(w *Waiter) bool {
	if w.lock.Kind != fabric.LockPosix || !t.hasPosixLockLocked(w.lock.Owner) {
		return false
	}
	seen := map[uint64]bool{}
	for todo := []*Waiter{w}; len(todo) > 0; {
		at := todo[0]
		todo = todo[1:]
		for key, o := range t.owners {
			if key.Ino != at.ino || seen[key.Owner] {
				continue
			}
			if _, inTheWay := o.granted.Conflict(namespace.Held{Lock: at.lock}); !inTheWay {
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

// hasPosixLockLocked says whether an owner has an fcntl lock on anything. mu is held.
func (t *Table) hasPosixLockLocked(number uint64) bool {
	for key, o := range t.owners {
		if key.Kind == fabric.LockPosix && key.Owner == number && len(o.granted) > 0 {
			return true
		}
	}
	return false
}

// waitersOfLocked lists the fcntl locks that an owner waits for. mu is held.
func (t *Table) waitersOfLocked(number uint64) (out []*Waiter) {
	for _, list := range t.waits {
		for _, w := range list {
			if w.lock.Kind == fabric.LockPosix && w.lock.Owner == number {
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

// Wake tells those who wait as an owner that it is their turn; false if there is none.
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

// NeedReport notes that the hub has to hear of an inode; true if the caller is to see to it.
func (t *Table) NeedReport(ino fabric.Ino) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.unreported[ino] = true
	mine := !t.reporting[ino]
	t.reporting[ino] = true
	return mine
}

// NextReport gives what the hub has to hear of an inode; more is false if it knows.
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
	return list, true
}

// WaitedFor lists the inodes that somebody waits on.
func (t *Table) WaitedFor() (out []fabric.Ino) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for ino := range t.waits {
		out = append(out, ino)
	}
	return out
}

// Lose ends all: it gives the inodes that were locked exclusively.
func (t *Table) Lose() (exclusive []fabric.Ino) {
	t.mu.Lock()
	defer t.mu.Unlock()
	close(t.lost)
	for _, o := range t.owners {
		for lost := range o.files {
			lost.Store(true)
		}
		if slices.ContainsFunc(o.granted, func(h namespace.Held) bool { return h.Exclusive }) {
			exclusive = append(exclusive, o.key.Ino)
		}
	}
	return exclusive
}

// Granted returns the owner's locks.
func (o *Owner) Granted() namespace.Locks { return o.granted }

// Available is signalled when the hub says that the waiter's lock may be free.
func (w *Waiter) Available() <-chan struct{} { return w.available }

// Lost is closed when the session, and with it every lock in the table, is lost.
func (t *Table) Lost() <-chan struct{} { return t.lost }
