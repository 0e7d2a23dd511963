package backups

import (
	"context"
	"sync/atomic"

	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/hubbucket"
)

// A machine that is cloned with its memory passes by the checks at a hub's start, and each copy would delete packs that the other
// needs. In a hub of one node, the copy shows by a backup that this process did not make. That counts as evidence of a rollback,
// which stops all deletions in both copies.

// ownBackups is what a process knows about its own backups. It is safe for concurrent use.
type ownBackups struct {
	name     atomic.Pointer[string]
	followed atomic.Bool // by a backup of another process
}

// newest returns the name of the last backup that this process has made as the hub's only node, or "" if it cannot tell.
func (o *ownBackups) newest() string {
	if name := o.name.Load(); name != nil {
		return *name
	}
	return ""
}

func (o *ownBackups) setNewest(name string) { o.name.Store(&name) }

func (r *Guard) isOnlyNode() bool {
	voters, _ := r.node.System.Log.Voters() // if they are unknown, another node may make backups
	return len(voters) == 1
}

// lookForClone records the bucket's newest backup as evidence if another process has made it. own is from before the listing.
func (r *Guard) lookForClone(ctx context.Context, own, newest string) error {
	if !r.isOnlyNode() {
		r.own.setNewest("")
		return nil
	}
	savedMeanwhile := own != r.own.newest()
	if own == "" || savedMeanwhile || newest <= own {
		return nil
	}
	r.own.followed.Store(true)
	return r.node.Bucket.Rollbacks.Record(ctx, hubbucket.NewerBackup(newest))
}

// HasClone reports whether a copy of this process has made a backup, and no operator has confirmed that since.
func (r *Guard) HasClone() bool {
	return r.own.followed.Load() && r.node.Bucket.Rollbacks.Unconfirmed() != nil
}
