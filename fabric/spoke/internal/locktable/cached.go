package locktable

import (
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// UnderCachedLock answers ops as the hub would, given the locks that a session holds under a cached lock. ok is false if the
// cached lock does not cover them.
func UnderCachedLock(
	held namespace.Locks, exclusive bool, id fabric.SessionID, ops []namespace.Op,
) (after namespace.Locks, res []namespace.OpResult, ok bool) {
	res = make([]namespace.OpResult, len(ops))
	for i, op := range ops {
		if _, wanted, asks := namespace.LockAskedBy(op, id); asks {
			if wanted.Exclusive && !exclusive || wanted.Owner == namespace.CacheOwner || wanted.Check() != fabric.OK {
				return nil, nil, false
			}
			if other, taken := held.Conflict(wanted); taken {
				res[i] = namespace.OpResult{Code: fabric.Locked, Lock: other}
			}
		}
		held = After(held, id, ops[i:i+1], res[i:])
	}
	return held, res, len(held) <= namespace.MaxCovered
}

// After returns a session's locks on a file once ops have had these results. It does not change held.
func After(held namespace.Locks, id fabric.SessionID, ops []namespace.Op, res []namespace.OpResult) namespace.Locks {
	for i, op := range ops {
		if res[i].Code == fabric.Stale { // a file's locks end with it
			return nil
		}
		if res[i].Code != fabric.OK {
			continue
		}
		switch op := op.(type) {
		case *namespace.Lock:
			held = held.With(namespace.GrantedLock{Lock: op.Lock.Whole(), Session: id})
		case *namespace.Unlock:
			held = held.Without(namespace.GrantedLock{Lock: op.Lock.Whole(), Session: id})
		}
	}
	return held
}
