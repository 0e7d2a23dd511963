package hub

import (
	"context"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
)

// The table of locks is in the log. Who waits for one stands in a queue here, which a new leader
// hears again from the nodes: nothing is locked for somebody who has given up. When a lock is free
// its first waiter's node is told, and takes it by a command.

// lockWait is an owner at a node that waits. Namespace.mu guards it.
type lockWait struct {
	namespace.Held // what it wants; no token
	// called: its node was told at since that the lock is free, and nobody else gets it.
	called bool
	since  fabric.Instant
}

// Await implements spoke.Hub.
func (s *Session) Await(_ context.Context, ino fabric.Ino, locks []fabric.Lock) error {
	for i := range locks {
		if c := locks[i].Check(); c != fabric.OK {
			return c
		}
	}
	if err := s.queue(ino, locks); err != nil {
		return err
	}
	s.n.call(ino)
	return nil
}

// queue makes locks those that the session waits for on an inode. Who waits already keeps its place.
func (s *Session) queue(ino fabric.Ino, locks []fabric.Lock) error {
	n := s.n
	n.mu.Lock()
	defer n.mu.Unlock()
	if s.code != fabric.OK {
		return s.code
	}
	want := map[fabric.Lock]bool{}
	for _, l := range locks {
		want[asked(l)] = true
	}
	kept := 0
	queue := slices.DeleteFunc(n.queues[ino], func(w *lockWait) bool {
		if w.Session != s.id {
			return false
		}
		s.waits--
		if !want[w.Lock] {
			return true
		}
		delete(want, w.Lock)
		kept++
		return false
	})
	s.waits += kept
	var err error
	for _, l := range locks { // in the order they came in there
		if l = asked(l); !want[l] {
			continue
		}
		if s.waits == n.cfg.MaxLockWaits {
			err = fabric.NoSpace
			break
		}
		delete(want, l)
		s.waits++
		queue = append(queue, &lockWait{Held: namespace.Held{Lock: l, Session: s.id}})
	}
	n.setQueue(ino, queue)
	return err
}

// asked is what of a lock tells waiters apart.
func asked(l fabric.Lock) fabric.Lock {
	l = l.Whole()
	l.PID, l.File = 0, nil
	return l
}

func (n *Namespace) setQueue(ino fabric.Ino, queue []*lockWait) {
	if len(queue) == 0 {
		delete(n.queues, ino)
		return
	}
	n.queues[ino] = queue
}

// call tells those whose lock is free now, in the order they came.
func (n *Namespace) call(ino fabric.Ino) {
	n.mu.Lock()
	none := len(n.queues[ino]) == 0
	n.mu.Unlock()
	if none {
		return
	}
	var t namespace.Locks
	n.view(func(v kv.View) { t = namespace.GetLocks(v, ino) })
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, w := range n.queues[ino] {
		if _, taken := t.Conflict(w.Held); taken || w.called || n.behind(ino, &w.Held) {
			continue
		}
		n.tell(ino, w)
	}
}

// tell calls a waiter. mu is held.
func (n *Namespace) tell(ino fabric.Ino, w *lockWait) {
	w.called, w.since = true, n.deps.Boot()
	n.send(w.Session, &rights.LockAvailable{Ino: ino, Kind: w.Kind, Owner: w.Owner})
}

// behind reports whether a lock is kept for somebody else. Those who merely wait keep nobody out: who
// shares a lock with its holder may be what the holder waits for. mu is held.
func (n *Namespace) behind(ino fabric.Ino, h *namespace.Held) bool {
	return slices.ContainsFunc(n.queues[ino], func(w *lockWait) bool { return w.called && w.Excludes(h) })
}

// yield fills which locks of a command are kept for others. mu is held.
func (s *Session) yield(ops []namespace.Op) {
	for _, op := range ops {
		if l, ok := op.(*namespace.Lock); ok {
			l.Behind = s.n.behind(l.Ino, &namespace.Held{Lock: l.Lock.Whole(), Session: s.id})
		}
	}
}

// locked records what a command did to locks.
func (s *Session) locked(ops []namespace.Op, res []namespace.OpResult) {
	for i, op := range ops {
		if i >= len(res) {
			return // the answer was too long to be kept, and nobody waits for it
		}
		switch op := op.(type) {
		case *namespace.Lock:
			s.answered(op, res[i].Code)
			s.n.call(op.Ino) // it may have been exclusive before
		case *namespace.Unlock:
			s.n.call(op.Ino)
			if op.Ino == 0 {
				s.n.alarm()
			}
		}
	}
}

// answered ends the turn of who has tried to take a lock, and its wait if it has got it.
func (s *Session) answered(op *namespace.Lock, code fabric.Code) {
	s.n.mu.Lock()
	defer s.n.mu.Unlock()
	if s.code != fabric.OK {
		return
	}
	l := asked(op.Lock)
	queue := slices.DeleteFunc(s.n.queues[op.Ino], func(w *lockWait) bool {
		if w.Session != s.id || w.Lock != l {
			return false
		}
		w.called = false
		if code == fabric.OK {
			s.waits--
		}
		return code == fabric.OK
	})
	s.n.setQueue(op.Ino, queue)
}

// leave takes a session that has ended out of the queues; the clerk calls the next. mu is held.
func (n *Namespace) leave(id fabric.SessionID) {
	for ino, queue := range n.queues {
		n.setQueue(ino, slices.DeleteFunc(queue, func(w *lockWait) bool { return w.Session == id }))
	}
	n.alarm()
}

// callAgain tells a node that connects again what it may have missed. mu is held.
func (n *Namespace) callAgain(id fabric.SessionID) {
	for ino, queue := range n.queues {
		for _, w := range queue {
			if w.called && w.Session == id {
				n.tell(ino, w)
			}
		}
	}
}

// turns looks at all queues: who was called and has not come goes to the end.
func (n *Namespace) turns() {
	n.mu.Lock()
	now := n.deps.Boot()
	inos := make([]fabric.Ino, 0, len(n.queues))
	for ino, queue := range n.queues {
		inos = append(inos, ino)
		var late []*lockWait
		queue = slices.DeleteFunc(queue, func(w *lockWait) bool {
			if !w.called || now.Sub(w.since) < n.cfg.Turn {
				return false
			}
			w.called = false
			late = append(late, w)
			return true
		})
		n.queues[ino] = append(queue, late...)
	}
	n.mu.Unlock()
	slices.Sort(inos)
	for _, ino := range inos {
		n.call(ino)
	}
}
