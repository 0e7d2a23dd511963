package memfs

import (
	"context"
	"slices"

	"github.com/spokefs/spokefs/fabric"
)

// held is a lock on an inode. at identifies its site, because owners are unique only within a site.
type held struct {
	fabric.Lock
	at *portal
}

func (h held) excludes(o held) bool {
	return (h.at != o.at || h.Owner != o.Owner) && (h.Exclusive || o.Exclusive) && h.Meets(&o.Lock)
}

// lockable returns an inode, and the lock as it is kept. mu is held.
func (v *view) lockable(ino fabric.Ino, l fabric.Lock) (*node, held, error) {
	if err := v.writes(); err != nil && l.Kind != fabric.LockNFS {
		return nil, held{}, err
	}
	if err := check(l.Check()); err != nil {
		return nil, held{}, err
	}
	n, err := v.get(ino)
	l = l.Whole()
	l.File = nil
	return n, held{l, v.p}, err
}

// inTheWay returns a lock that conflicts with h.
func (n *node) inTheWay(h held) (held, bool) {
	i := slices.IndexFunc(n.locks, h.excludes)
	if i < 0 {
		return held{}, false
	}
	return n.locks[i], true
}

// free removes h's range from its owner's locks.
func (n *node) free(h held) {
	var rest []held
	for _, x := range n.locks {
		if x.at != h.at || x.Owner != h.Owner || !x.Meets(&h.Lock) {
			rest = append(rest, x)
			continue
		}
		left, right := x, x
		if x.Start < h.Start {
			left.End = h.Start - 1
			rest = append(rest, left)
		}
		if x.End > h.End {
			right.Start = h.End + 1
			rest = append(rest, right)
		}
	}
	n.locks = rest
}

// TryLock implements fabric.FS.
func (v *view) TryLock(_ context.Context, ino fabric.Ino, l fabric.Lock) error {
	v.s.mu.Lock()
	defer v.s.mu.Unlock()
	n, h, err := v.lockable(ino, l)
	if err == nil && l.Exclusive {
		err = v.writes()
	}
	if err != nil {
		return err
	}
	if _, taken := n.inTheWay(h); taken {
		return fabric.Locked
	}
	n.free(h)
	whole := h
	n.locks = slices.DeleteFunc(n.locks, func(x held) bool { // merge adjacent locks
		touches := h.Start > 0 && x.End == h.Start-1 || x.Start > 0 && h.End == x.Start-1
		same := x.at == h.at && x.Kind == h.Kind && x.Owner == h.Owner && x.Exclusive == h.Exclusive
		if touches && same {
			whole.Start, whole.End = min(whole.Start, x.Start), max(whole.End, x.End)
		}
		return touches && same
	})
	n.locks = append(n.locks, whole)
	return nil
}

// Lock implements fabric.FS. Waiters retry after each Unlock, and deadlocks are not detected.
func (v *view) Lock(ctx context.Context, ino fabric.Ino, l fabric.Lock) error {
	for {
		v.s.mu.Lock()
		unlocked := v.s.unlocked
		v.s.mu.Unlock()
		if err := v.TryLock(ctx, ino, l); err != fabric.Locked {
			return err
		}
		select {
		case <-unlocked:
		case <-ctx.Done():
			return fabric.Canceled
		}
	}
}

// TestLock implements fabric.FS.
func (v *view) TestLock(_ context.Context, ino fabric.Ino, l fabric.Lock) (fabric.Lock, bool, error) {
	v.s.mu.Lock()
	defer v.s.mu.Unlock()
	n, h, err := v.lockable(ino, l)
	if err != nil {
		return fabric.Lock{}, false, err
	}
	other, taken := n.inTheWay(h)
	if other.at != v.p {
		other.PID = 0
	}
	return other.Lock, !taken, nil
}

// Unlock implements fabric.FS.
func (v *view) Unlock(_ context.Context, ino fabric.Ino, l fabric.Lock) error {
	v.s.mu.Lock()
	defer v.s.mu.Unlock()
	n, h, err := v.lockable(ino, l)
	if err != nil {
		return err
	}
	n.free(h)
	close(v.s.unlocked)
	v.s.unlocked = make(chan struct{})
	return nil
}
