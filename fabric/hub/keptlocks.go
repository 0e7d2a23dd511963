package hub

import (
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// Reopening a session frees the locks of its mounts. A process that hands its mounts on waits for the locks that it has,
// and the leader then reserves them for the next process. See docs/internals/fuse.md.

// keptLock is such a reservation.
type keptLock struct {
	namespace.GrantedLock
	until fabric.Instant
}

// keepLocks must be called before a session is reopened. It ends the waits of the old process, and reserves the locks that
// it both had and waited for.
func (n *Namespace) keepLocks(id fabric.SessionID) {
	awaited := n.awaitedInodes(id)
	granted := map[fabric.Ino]namespace.Locks{}
	n.view(func(v kv.View) {
		for _, ino := range awaited {
			granted[ino] = namespace.GetLocks(v, ino)
		}
	})
	n.mu.Lock()
	defer n.mu.Unlock()
	until := n.deps.Boot().Add(n.cfg.KeepLocks)
	for _, ino := range awaited {
		for _, w := range n.lockQueues[ino] { // a wait that has ended meanwhile reserves nothing
			same := func(h namespace.GrantedLock) bool { return h.Session == id && waiterKey(h.Lock) == w.Lock }
			if w.Session == id && slices.ContainsFunc(granted[ino], same) {
				n.keptLocks[ino] = append(n.keptLocks[ino], keptLock{w.GrantedLock, until})
			}
		}
	}
	n.dropLockWaitsLocked(id)
}

// awaitedInodes returns the inodes on which a session waits for a lock.
func (n *Namespace) awaitedInodes(id fabric.SessionID) (inos []fabric.Ino) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for ino, queue := range n.lockQueues { // each inode is handled by itself, in any order
		if slices.ContainsFunc(queue, func(w *lockWait) bool { return w.Session == id }) {
			inos = append(inos, ino)
		}
	}
	return inos
}

// endKeptLocks ends the reservations that a granted lock fulfils or breaks, and reports whether it fulfilled one. Only a
// command that was under way before the reservation can break it.
func (s *Session) endKeptLocks(op *namespace.Lock) (fulfilled bool) {
	n := s.n
	n.mu.Lock()
	defer n.mu.Unlock()
	granted := namespace.GrantedLock{Lock: waiterKey(op.Lock), Session: s.id}
	n.setKeptLocksLocked(op.Ino, slices.DeleteFunc(n.keptLocks[op.Ino], func(k keptLock) bool {
		fulfilled = fulfilled || k.GrantedLock == granted
		return k.GrantedLock == granted || k.Excludes(&granted)
	}))
	return fulfilled
}

func (n *Namespace) dropKeptLocksLocked(ended func(keptLock) bool) {
	for ino, kept := range n.keptLocks {
		n.setKeptLocksLocked(ino, slices.DeleteFunc(kept, ended))
	}
}

func (n *Namespace) setKeptLocksLocked(ino fabric.Ino, kept []keptLock) {
	if len(kept) == 0 {
		delete(n.keptLocks, ino)
		return
	}
	n.keptLocks[ino] = kept
}
