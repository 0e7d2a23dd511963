package snapshot

import (
	"context"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// A kernel may open the files of a snapshot's portal without asking. So there, the modes themselves show what access has been
// withdrawn since the snapshot.

// narrow takes from an inode's permissions what the live tree no longer gives.
func (t *Tree) narrow(ctx context.Context, r Live, a *fabric.Attr) error {
	if a.Type != fabric.TypeFile && a.Type != fabric.TypeDir {
		return nil
	}
	now, err := t.latest(ctx, r, a, a.Ino.Live())
	if err != nil || now.Iver <= a.Iver {
		return err
	}
	p := intersect(a.Permissions(), now.Reading(a.Type))
	moved := now.Moved > a.Iver || a.Type == fabric.TypeDir && now.Dir != a.Parent.Live()
	if moved && a.Ino != t.Root {
		if p, err = t.behind(ctx, r, a, p, now.Dir); err != nil {
			return err
		}
	}
	a.SetPermissions(p)
	return nil
}

// latest returns the record of a live inode that decides about a. Without the copy, nothing tells kernels of a change.
func (t *Tree) latest(ctx context.Context, r Live, a *fabric.Attr, ino fabric.Ino) (namespace.Access, error) {
	if now, ok := t.set.withdrawals.get(ino); ok {
		return now, nil
	}
	a.Fresh = min(a.Fresh, followEvery)
	return Check{Guard: t.set.Guard, Live: r}.latest(ctx, ino, a.Iver)
}

// behind limits p by the directories that an inode has been moved below. As in the live tree, the portal lets its clients past
// those above its root, whose own mode they have met already.
func (t *Tree) behind(ctx context.Context, r Live, a *fabric.Attr, p fabric.Permissions, dir fabric.Ino) (fabric.Permissions, error) {
	var gates []namespace.Access
	for dir != t.Root.Live() && dir != fabric.RootIno {
		now, err := t.latest(ctx, r, a, dir)
		if err != nil || now.Iver == 0 || len(gates) == fabric.MaxDepth {
			return p.Within(fabric.Permissions{Mode: 0o222}), err
		}
		gates, dir = append(gates, now), now.Dir
	}
	gates = slices.DeleteFunc(gates, func(g namespace.Access) bool { return g.Mode&0o111 == 0o111 })
	if len(gates) > 0 && dir != t.Root.Live() {
		above, err := ancestors(ctx, r, t.Root)
		if err != nil {
			return p, err
		}
		gates = slices.DeleteFunc(gates, func(g namespace.Access) bool { return slices.Contains(above, g.Ino) })
	}
	for _, g := range gates {
		p = intersect(p, g.Entering().Reading(fabric.TypeDir))
	}
	return p, nil
}

// intersect returns permissions that give nobody more than either p or limit. If p is the same for all, the limit's owner and
// group say exactly who is left.
func intersect(p, limit fabric.Permissions) fabric.Permissions {
	narrowed := p.Within(limit)
	if narrowed == p || !p.SameForAll() || p.UID == limit.UID && p.GID == limit.GID {
		return narrowed
	}
	return fabric.Permissions{UID: limit.UID, GID: limit.GID, Mode: p.Mode & limit.Mode}
}

// Changes returns the inodes that may show other permissions than they did at an earlier call, which has returned the mark. ok is
// false if any may.
func (t *Tree) Changes(mark uint64) (inos []fabric.Ino, next uint64, ok bool) {
	inos, next, ok = t.set.withdrawals.since(mark)
	for i, ino := range inos {
		inos[i] = ino.In(t.Root.Snapshot())
	}
	return inos, next, ok
}
