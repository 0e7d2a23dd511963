package backups

import (
	"context"
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/hubbucket"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/jobs"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/raftgroup"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/replica"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/serving"
	"github.com/spokefs/spokefs/internal/longlock"
	"github.com/spokefs/spokefs/internal/retry"
	"github.com/spokefs/spokefs/storage/backup"
)

// Guard knows whether the hub has gone back in time without an operator's confirmation. Until then, nothing may
// delete or overwrite what the later hub has left: backups, packs, exports, or the standby's copy.
//
// There are three witnesses. The guard compares the logs with the newest backup, package shipping compares them with the
// standby, and package hubnode with what spokes have seen.
type Guard struct {
	node *Node
	own  ownBackups

	mu        longlock.Mutex // guards the fields below, which spare repeated reads of a manifest
	backup    string
	positions logPositions
}

// NewGuard returns a Guard that has not looked yet.
func NewGuard(node *Node) *Guard { return &Guard{node: node} }

// rollbackLookEvery is how soon a node learns of evidence that another node has found.
const rollbackLookEvery = time.Minute

// Watch keeps the node's knowledge up to date until ctx ends.
func (r *Guard) Watch(ctx context.Context) {
	job := r.node.Jobs.Track(jobs.Job{Name: "look for a rollback"})
	defer job.Forget()
	for logged := false; ; {
		job.Attempt(ctx, r.Look)
		why := r.node.Bucket.Rollbacks.Unconfirmed()
		if why != nil && !logged {
			r.node.Host.Log.Warn("backups, packs, exports and the standby's copy are kept until 'spokefs hub confirm'", "why", why)
		}
		logged = why != nil
		pause := rollbackLookEvery
		if why != nil { // the operator may confirm at another node
			pause = hubbucket.WatchEvery
		}
		if !retry.Sleep(ctx, pause) {
			return
		}
	}
}

func (r *Guard) groups() []*raftgroup.Group {
	return append(r.node.Namespaces.Groups(), r.node.System.Group)
}

// Look brings Unconfirmed up to date for all namespaces.
func (r *Guard) Look(ctx context.Context) error { return r.compare(ctx, r.groups()...) }

// LookAt brings Unconfirmed up to date for one namespace. It makes no request once it has found all to be well, since a
// running log does not go back.
func (r *Guard) LookAt(ctx context.Context, n *serving.Namespace) error {
	if n.ComparedWithBackup.Load() && r.node.Bucket.Rollbacks.Unconfirmed() == nil {
		return nil
	}
	err := r.compare(ctx, n.Group, r.node.System.Group)
	n.ComparedWithBackup.Store(err == nil)
	return err
}

// compare records the newest backup as evidence if it has changes that one of the groups lacks.
func (r *Guard) compare(ctx context.Context, groups ...*raftgroup.Group) error {
	own := r.own.newest()
	name, saved, err := r.newestPositions(ctx)
	if err != nil {
		return err
	}
	if saved.Generation != r.node.Bucket.Owned.Generation { // a restore or a promotion has begun new logs
		return r.node.Bucket.Rollbacks.Refresh(ctx)
	}
	if err := r.lookForClone(ctx, own, name); err != nil {
		return err
	}
	for _, g := range groups {
		lost, err := g.HasLost(ctx, saved.Newest[g.Stream])
		if lost {
			err = r.node.Bucket.Rollbacks.Record(ctx, hubbucket.NewerBackup(name))
		}
		if err != nil {
			return err
		}
		if lost {
			break
		}
	}
	return r.node.Bucket.Rollbacks.Refresh(ctx)
}

// newestPositions returns those of the newest backup in which they are not damaged.
func (r *Guard) newestPositions(ctx context.Context) (name string, _ logPositions, _ error) {
	if err := r.mu.Acquire(ctx); err != nil {
		return "", logPositions{}, err
	}
	defer r.mu.Unlock()
	names, err := backup.List(ctx, r.node.Bucket.Plain)
	for _, name := range slices.Backward(names) {
		if name == r.backup {
			return name, r.positions, nil
		}
		p, err := readPositions(ctx, r.node.Bucket.Plain, name)
		if err == nil {
			r.backup = name
			r.positions = p
		}
		if !replica.IsDamage(err) {
			return name, p, err
		}
	}
	return "", logPositions{}, err
}

// Unconfirmed reports whether a namespace waits for a confirmation, as far as this node knows.
func (r *Guard) Unconfirmed(n *serving.Namespace) bool {
	return restored(n) || r.node.Bucket.Rollbacks.Unconfirmed() != nil
}

// AnyUnconfirmed is Unconfirmed for the whole hub, which may have gone back to before its first namespace.
func (r *Guard) AnyUnconfirmed() bool {
	return r.node.Bucket.Rollbacks.Unconfirmed() != nil || slices.ContainsFunc(r.node.Namespaces.All(), r.Unconfirmed)
}

// Confirm accepts a restore or a rollback, and reports whether there was one.
func (r *Guard) Confirm(ctx context.Context) (found bool, _ error) {
	if err := r.Look(ctx); err != nil {
		return false, err
	}
	found = r.AnyUnconfirmed()
	for _, n := range r.node.Namespaces.All() {
		if err := n.Sync(ctx); err != nil {
			return found, err
		}
		if !r.Unconfirmed(n) {
			continue
		}
		found = true
		accept := n.Collector.Adopt
		if restored(n) {
			accept = n.Collector.Confirm
		}
		if err := accept(ctx, n.Log.Anywhere()); err != nil {
			return true, &fabric.Error{Op: n.Namespace, Code: fabric.CodeOf(err), Err: err}
		}
	}
	if !found {
		return false, nil
	}
	return true, r.node.Bucket.Rollbacks.Confirm(ctx)
}
