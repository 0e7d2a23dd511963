package hub

import (
	"context"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
)

// Only its node knows what is held under a cached lock, so the hub recalls it before it answers a conflicting request. The
// leader keeps no state for that: whoever waits repeats the recall. See "Cached locks" in docs/internals/coherence.md.

// awaitCachedLocks returns once no cached lock is in the way of ops.
func (s *Session) awaitCachedLocks(ctx context.Context, ops []namespace.Op) error {
	for _, op := range ops {
		if ino, wanted, ok := namespace.LockAskedBy(op, s.id); ok {
			if err := s.awaitReturnOfLocks(ctx, ino, wanted); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s *Session) awaitReturnOfLocks(ctx context.Context, ino fabric.Ino, wanted namespace.GrantedLock) error {
	n := s.n
	var again <-chan time.Time // nil when the recall is due
	for {
		n.mu.Lock()
		if n.lockReturned == nil {
			n.lockReturned = make(chan struct{})
		}
		returned := n.lockReturned
		n.mu.Unlock()
		var cached namespace.Locks
		n.view(func(v kv.View) { cached = namespace.GetLocks(v, ino).CachedAgainst(wanted) })
		if len(cached) == 0 {
			return nil
		}
		if again == nil {
			again = time.After(n.cfg.Tick)
			n.mu.Lock()
			for i := range cached {
				n.recallLockLocked(ino, &cached[i])
			}
			n.mu.Unlock()
		}
		select {
		case <-returned:
		case <-again:
			again = nil
		case <-s.done:
			return s.err()
		case <-ctx.Done():
			return fabric.Canceled
		}
	}
}

// recallLockLocked asks for a cached lock, and ends its session if that is silent.
func (n *Namespace) recallLockLocked(ino fabric.Ino, cached *namespace.GrantedLock) {
	n.retireIfSilentLocked(cached.Session)
	n.sendLocked(cached.Session, &rights.LockAvailable{Ino: ino, Kind: cached.Kind, Owner: namespace.CacheOwner})
}

// noteLockReturned wakes the callers of awaitCachedLocks.
func (n *Namespace) noteLockReturned() {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.lockReturned != nil {
		close(n.lockReturned)
		n.lockReturned = nil
	}
}
