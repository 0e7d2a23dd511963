package hubnode

import (
	"context"
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric/hubnode/internal/hubbucket"
	"github.com/spokefs/spokefs/fabric/hubnode/internal/jobs"
	"github.com/spokefs/spokefs/fabric/hubnode/internal/replica"
	"github.com/spokefs/spokefs/fabric/hubnode/internal/shipping"
	"github.com/spokefs/spokefs/internal/base/longlock"
	"github.com/spokefs/spokefs/internal/base/retry"
	"github.com/spokefs/spokefs/storage/backup"
)

// rollbackGuard knows whether the hub has gone back in time without an operator's confirmation. Until then, nothing may
// delete or overwrite what the later hub has left: backups, packs, exports, or the standby's copy.
//
// There are three witnesses. The guard compares the logs with the newest backup, package shipping compares them with the
// standby, and rollback.go with what spokes have seen.
type rollbackGuard struct {
	*env
	bucket     *hubBucket
	system     *systemGroup
	namespaces *servedSet

	mu        longlock.Mutex // guards the fields below, which spare repeated reads of a manifest
	backup    string
	positions logPositions
}

// rollbackLookEvery is how soon a node learns of evidence that another node has found.
const rollbackLookEvery = time.Minute

// watch keeps the node's knowledge up to date until ctx ends.
func (r *rollbackGuard) watch(ctx context.Context) {
	job := r.jobs.Track(jobs.Job{Name: "look for a rollback"})
	defer job.Forget()
	for logged := false; ; {
		job.Attempt(ctx, r.look)
		why := r.bucket.rollbacks.Unconfirmed()
		if why != nil && !logged {
			r.slog.Warn("backups, packs, exports and the standby's copy are kept until 'spokefs hub confirm'", "why", why)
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

func (r *rollbackGuard) groups() []shipping.Group {
	return append(r.namespaces.shipped(), r.system.shipped())
}

// look brings unconfirmed up to date for all namespaces.
func (r *rollbackGuard) look(ctx context.Context) error { return r.compare(ctx, r.groups()...) }

// lookAt brings unconfirmed up to date for one namespace. It makes no request once it has found all to be well, since a
// running log does not go back.
func (r *rollbackGuard) lookAt(ctx context.Context, s *served) error {
	if s.comparedWithBackup.Load() && r.bucket.rollbacks.Unconfirmed() == nil {
		return nil
	}
	err := r.compare(ctx, s.shipped(), r.system.shipped())
	s.comparedWithBackup.Store(err == nil)
	return err
}

// compare records the newest backup as evidence if it has changes that one of the groups lacks.
func (r *rollbackGuard) compare(ctx context.Context, groups ...shipping.Group) error {
	name, saved, err := r.newestPositions(ctx)
	if err != nil {
		return err
	}
	if saved.Generation != r.bucket.owned.Generation { // a restore or a promotion has begun new logs
		return r.bucket.rollbacks.Refresh(ctx)
	}
	for _, g := range groups {
		lost, err := g.HasLost(ctx, saved.Newest[g.Stream])
		if lost {
			err = r.bucket.rollbacks.Record(ctx, hubbucket.NewerBackup(name))
		}
		if err != nil {
			return err
		}
		if lost {
			break
		}
	}
	return r.bucket.rollbacks.Refresh(ctx)
}

// newestPositions returns those of the newest backup in which they are not damaged.
func (r *rollbackGuard) newestPositions(ctx context.Context) (name string, _ logPositions, _ error) {
	if err := r.mu.Acquire(ctx); err != nil {
		return "", logPositions{}, err
	}
	defer r.mu.Unlock()
	names, err := backup.List(ctx, r.bucket.plain)
	for _, name := range slices.Backward(names) {
		if name == r.backup {
			return name, r.positions, nil
		}
		p, err := readPositions(ctx, r.bucket.plain, name)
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

// unconfirmed reports whether a namespace waits for a confirmation, as far as this node knows.
func (r *rollbackGuard) unconfirmed(s *served) bool {
	return s.restored() || r.bucket.rollbacks.Unconfirmed() != nil
}

// anyUnconfirmed is unconfirmed for the whole hub, which may have gone back to before its first namespace.
func (r *rollbackGuard) anyUnconfirmed() bool {
	return r.bucket.rollbacks.Unconfirmed() != nil || slices.ContainsFunc(r.namespaces.all(), r.unconfirmed)
}
