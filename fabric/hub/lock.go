package hub

import (
	"context"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
)

// Granted locks are in the log, but waiters are only queued here, and nodes repeat them to a new leader. When a lock is
// free, the first waiter's node is notified and takes it with a command. So no lock is ever granted to a caller that
// has given up.

// lockWait is one waiting lock owner. Namespace.mu guards it.
type lockWait struct {
	namespace.GrantedLock // the lock that it wants, without a token
	// notified is set if its node was told at since that the lock is free. Nobody else gets it meanwhile.
	notified bool
	since    fabric.Instant
	holder   fabric.SessionID // of a lock that was in the way at the last look; zero if there was none
}

// Await implements spoke.Hub.
func (s *Session) Await(_ context.Context, ino fabric.Ino, locks []fabric.Lock) error {
	for i := range locks {
		if c := locks[i].Check(); c != fabric.OK {
			return c
		}
	}
	if err := s.setLockWaits(ino, locks); err != nil {
		return err
	}
	s.n.notifyLockWaiters(ino)
	return nil
}

// setLockWaits replaces the locks that the session waits for on an inode. Existing waiters keep their places.
func (s *Session) setLockWaits(ino fabric.Ino, locks []fabric.Lock) error {
	n := s.n
	n.mu.Lock()
	defer n.mu.Unlock()
	if s.code != fabric.OK {
		return s.code
	}
	want := map[fabric.Lock]bool{}
	for _, l := range locks {
		want[waiterKey(l)] = true
	}
	kept := 0
	queue := slices.DeleteFunc(n.lockQueues[ino], func(w *lockWait) bool {
		if w.Session != s.id {
			return false
		}
		s.lockWaits--
		if !want[w.Lock] {
			return true
		}
		delete(want, w.Lock)
		kept++
		return false
	})
	s.lockWaits += kept
	var err error
	for _, l := range locks { // in the node's order of arrival
		l = waiterKey(l)
		if !want[l] { // it is in the queue already
			continue
		}
		if s.lockWaits == n.cfg.MaxLockWaits {
			err = fabric.NoSpace
			break
		}
		delete(want, l)
		s.lockWaits++
		queue = append(queue, &lockWait{Lock: l, Session: s.id})
	}
	n.setLockQueueLocked(ino, queue)
	return err
}

// waiterKey reduces a lock to the fields that identify a waiter.
func waiterKey(l fabric.Lock) fabric.Lock {
	l = l.Whole()
	l.PID = 0
	l.File = nil
	return l
}

func (n *Namespace) setLockQueueLocked(ino fabric.Ino, queue []*lockWait) {
	if len(queue) == 0 {
		delete(n.lockQueues, ino)
		return
	}
	n.lockQueues[ino] = queue
}

// notifyLockWaiters notifies the waiters whose lock is free, in order of arrival. Silent sessions that are in the way of the
// others are made to expire.
func (n *Namespace) notifyLockWaiters(ino fabric.Ino) {
	n.mu.Lock()
	none := len(n.lockQueues[ino]) == 0
	n.mu.Unlock()
	if none {
		return
	}
	var t namespace.Locks
	n.view(func(v kv.View) { t = namespace.GetLocks(v, ino) })
	n.mu.Lock()
	defer n.mu.Unlock()
	for i := range t {
		if t[i].Cached() && len(n.lockQueues[ino]) > 0 { // waiters take their turns at the hub
			n.recallLockLocked(ino, &t[i])
		}
	}
	for _, w := range n.lockQueues[ino] {
		blockers := n.lockBlockersLocked(ino, t, &w.GrantedLock)
		w.holder = fabric.SessionID{}
		for _, id := range blockers {
			n.retireIfSilentLocked(id)
			w.holder = id
		}
		if len(blockers) == 0 && !w.notified {
			n.notifyWaiterLocked(ino, w)
		}
	}
}

// notifyWaiterLocked reserves a lock for a waiter and tells its node.
func (n *Namespace) notifyWaiterLocked(ino fabric.Ino, w *lockWait) {
	w.notified = true
	w.since = n.deps.Boot()
	n.sendLocked(w.Session, &rights.LockAvailable{Ino: ino, Kind: w.Kind, Owner: w.Owner})
}

// lockBlockersLocked returns the sessions of the other owners that are in the way of h: those that have a lock in granted, and
// those for which one is reserved. Mere waiters block nobody, because an owner that shares a lock with its holder may be
// what the holder is waiting for.
func (n *Namespace) lockBlockersLocked(ino fabric.Ino, granted namespace.Locks, h *namespace.GrantedLock) (ids []fabric.SessionID) {
	for _, w := range n.lockQueues[ino] {
		if w.notified && w.Excludes(h) {
			ids = append(ids, w.Session)
		}
	}
	for _, k := range n.keptLocks[ino] {
		if k.Excludes(h) {
			ids = append(ids, k.Session)
		}
	}
	for i := range granted {
		if granted[i].Excludes(h) {
			ids = append(ids, granted[i].Session)
		}
	}
	return ids
}

// flagReservedLocksLocked sets Behind on the Lock ops whose lock is reserved for another owner, and on the CacheLock ops
// for whose inode anybody waits. unflagHeldLocks must follow.
func (s *Session) flagReservedLocksLocked(ops []namespace.Op) {
	for _, op := range ops {
		if l, ok := op.(*namespace.Lock); ok {
			wanted := namespace.GrantedLock{Lock: l.Lock.Whole(), Session: s.id}
			l.Behind = len(s.n.lockBlockersLocked(l.Ino, nil, &wanted)) > 0
		}
		if c, ok := op.(*namespace.CacheLock); ok {
			c.Behind = len(s.n.lockQueues[c.Ino])+len(s.n.keptLocks[c.Ino]) > 0
		}
	}
}

// unflagHeldLocks clears Behind where an owner asks only for what it has, as in a reclaim or a downgrade. No reservation may
// refuse that. One can stand beside the lock if it was made while the lock's command was on its way, or for the owner's own
// former node. The state is read after the reservations, so that it has every lock that was granted before them.
func (s *Session) unflagHeldLocks(ops []namespace.Op) {
	for _, op := range ops {
		if l, ok := op.(*namespace.Lock); ok && l.Behind {
			wanted := namespace.GrantedLock{Lock: l.Lock.Whole(), Session: s.id}
			s.n.view(func(v kv.View) { l.Behind = !namespace.HasLock(v, l.Ino, wanted) })
		}
	}
}

// updateLockQueues updates the lock queues after a command.
func (s *Session) updateLockQueues(ops []namespace.Op, res []namespace.OpResult) {
	for i, op := range ops {
		if i >= len(res) {
			return // the result was too long to store, and nobody waits for it
		}
		switch op := op.(type) {
		case *namespace.Lock:
			if res[i].Code == fabric.OK {
				wasKept := s.endKeptLocks(op)
				if wasKept {
					res[i].Number = 1
				}
			}
			s.endLockAttempt(op, res[i].Code)
			s.n.notifyLockWaiters(op.Ino) // the lock may have been downgraded from exclusive
		case *namespace.ReturnLock:
			s.n.noteLockReturned()
			s.n.notifyLockWaiters(op.Ino)
		case *namespace.Unlock:
			s.n.notifyLockWaiters(op.Ino)
			if op.Ino == 0 {
				s.n.wakeEffects()
			}
		}
	}
}

// endLockAttempt ends the reservation of an owner that has tried to take a lock, and its wait if it succeeded.
func (s *Session) endLockAttempt(op *namespace.Lock, code fabric.Code) {
	s.n.mu.Lock()
	defer s.n.mu.Unlock()
	if s.code != fabric.OK {
		return
	}
	l := waiterKey(op.Lock)
	queue := slices.DeleteFunc(s.n.lockQueues[op.Ino], func(w *lockWait) bool {
		if w.Session != s.id || w.Lock != l {
			return false
		}
		w.notified = false
		if code == fabric.OK {
			s.lockWaits--
		}
		return code == fabric.OK
	})
	s.n.setLockQueueLocked(op.Ino, queue)
}

// dropLockWaitsLocked removes an ended session or process from the lock queues. runEffects then notifies the next waiters.
func (n *Namespace) dropLockWaitsLocked(id fabric.SessionID) {
	for ino, queue := range n.lockQueues {
		n.setLockQueueLocked(ino, slices.DeleteFunc(queue, func(w *lockWait) bool { return w.Session == id }))
	}
	n.wakeEffects()
}

// renotifyLocked repeats the notifications that a reconnecting node may have missed.
func (n *Namespace) renotifyLocked(id fabric.SessionID) {
	for ino, queue := range n.lockQueues {
		for _, w := range queue {
			if w.notified && w.Session == id {
				n.notifyWaiterLocked(ino, w)
			}
		}
	}
}

// advanceLockQueues moves waiters that have not used their reservation in time to the end of their queue, and notifies
// the next.
func (n *Namespace) advanceLockQueues() {
	n.mu.Lock()
	now := n.deps.Boot()
	n.dropKeptLocksLocked(func(k keptLock) bool { return now >= k.until })
	inos := make([]fabric.Ino, 0, len(n.lockQueues))
	for ino, queue := range n.lockQueues {
		inos = append(inos, ino)
		var late []*lockWait
		queue = slices.DeleteFunc(queue, func(w *lockWait) bool {
			if !w.notified || now.Sub(w.since) < n.cfg.Turn {
				return false
			}
			w.notified = false
			late = append(late, w)
			return true
		})
		n.lockQueues[ino] = append(queue, late...)
	}
	n.mu.Unlock()
	slices.Sort(inos)
	for _, ino := range inos {
		n.notifyLockWaiters(ino)
	}
}
