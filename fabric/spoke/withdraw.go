package spoke

import (
	"context"
	"slices"
	"sync/atomic"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke/internal/observers"
)

// Mounts, open files and transfers keep the portal that they began with, while the node replaces it whenever it hears
// from the hub. This file makes them follow what has been withdrawn since.

// portalSlot is shared by all portals that have had one name.
type portalSlot struct {
	now       atomic.Pointer[portal] // nil while the name is not served
	observers observers.Set
}

// set replaces the slot's portal. Kernels answer from their caches without asking, so they must drop those if access
// may have ended. That can take long, and so goes on in the background.
func (slot *portalSlot) set(p *portal) {
	old := slot.now.Swap(p)
	if old == nil || old.sameTree(p) && slices.Equal(old.policy.Protocols, p.policy.Protocols) {
		return
	}
	go slot.observers.InvalidateAll(context.Background())
}

// sameTree reports whether q, which may be nil, shows what p does.
func (p *portal) sameTree(q *portal) bool {
	return p == q || q != nil && p.s == q.s && slices.Equal(p.path, q.path) &&
		p.policy.SnapshotRoot == q.policy.SnapshotRoot && p.policy.SnapshotTaken == q.policy.SnapshotTaken
}

// withdrawn is the policy of a portal whose name shows no tree, or another one.
var withdrawn = fabric.Policy{ReadOnly: true, Protocols: []string{"none"}}

// current returns the policy that the portal's name has now, which must not be changed.
func (p *portal) current() *fabric.Policy {
	if now := p.slot.now.Load(); p.sameTree(now) {
		return &now.policy
	}
	return &withdrawn
}

// Policy implements fabric.Portal. The options for durability and speed stay as they were.
func (p *portal) Policy() fabric.Policy {
	policy := *p.current()
	policy.ReadOnly = policy.ReadOnly || p.policy.ReadOnly
	policy.DurableAtSpoke = p.policy.DurableAtSpoke
	policy.HoldMax = p.policy.HoldMax
	policy.SyncOnClose = p.policy.SyncOnClose
	policy.FailAfter = p.policy.FailAfter
	policy.Prefetch = p.policy.Prefetch
	policy.SnapshotRoot = p.policy.SnapshotRoot
	policy.SnapshotTaken = p.policy.SnapshotTaken
	if p.snapshot != nil && p.snapshot.Removed() {
		policy.Protocols = withdrawn.Protocols
	}
	return policy
}

// Watch makes an observer drop what it has cached before a right is given back, and when the portal is withdrawn.
func (p *portal) Watch(o fabric.Observer) (fabric.Watcher, func()) {
	if p.snapshot != nil {
		return p.watchSnapshot(o)
	}
	from, leaveNamespace := p.s.parts.Observers.Add(o)
	_, leaveSlot := p.slot.observers.Add(o)
	return from, func() {
		leaveSlot()
		leaveNamespace()
	}
}

// checkPermitted refuses a caller whose access has been withdrawn.
func (v *view) checkPermitted() error {
	policy := v.p.current()
	switch {
	case policy == &withdrawn && v.s.env.Abandoned.Load():
		return fabric.Stale
	case policy == &withdrawn, v.permit != nil && !v.permit(policy):
		return fabric.Denied
	}
	return nil
}
