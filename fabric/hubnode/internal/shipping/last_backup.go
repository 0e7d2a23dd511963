package shipping

import (
	"context"
	"errors"
	"time"

	"github.com/spokefs/spokefs/fabric/hubnode/internal/replica"
	"github.com/spokefs/spokefs/internal/base/retry"
)

const (
	// lastBackupTime bounds the last backup of a hub that was replaced.
	lastBackupTime = 10 * time.Minute
	// lastQuorumTime is how long its nodes wait for each other.
	lastQuorumTime = 30 * time.Second
)

// SaveLostChanges makes one last backup of a hub that was replaced, so that the changes which its standby lacked can be
// exported. It serves nobody meanwhile.
func (sh *Service) SaveLostChanges(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, lastBackupTime)
	defer cancel()
	if err := sh.awaitLastBackup(ctx); err != nil {
		sh.slog.Error("cannot save the changes that the standby lacked; keep the data directory to try again", "err", err)
	}
}

// awaitLastBackup makes the backup if this node leads, and otherwise takes part in the groups until the leader has.
func (sh *Service) awaitLastBackup(ctx context.Context) error {
	promotion, began := sh.Fence.inOwnBucket(), sh.deps.Boot()
	for {
		if saved, err := promotion.Has(ctx, replica.Saved); saved || err != nil {
			return err
		}
		if _, ours, _ := sh.node.System.Log.Leading(); ours {
			break
		}
		if sh.node.System.Log.Leader().ID == "" && sh.deps.Boot().Sub(began) > lastQuorumTime {
			return errors.New("most of the hub's nodes are down: start them together")
		}
		if err := sh.node.Namespaces.ServeAll(ctx); err != nil {
			return err
		}
		if !retry.Sleep(ctx, ShipEvery) {
			return ctx.Err()
		}
	}
	name, err := sh.node.Backup(ctx)
	if err != nil {
		return err
	}
	sh.slog.Info("the changes that the standby lacked are saved; 'spokefs hub export' can read them", "backup", name)
	return promotion.Record(ctx, replica.Saved)
}
