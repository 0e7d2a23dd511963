package hubnode

import (
	"context"
	"errors"
	"time"

	"github.com/spokefs/spokefs/fabric/hubnode/internal/replica"
)

const (
	// lastBackupTime bounds the last backup of a hub that was replaced.
	lastBackupTime = 10 * time.Minute
	// lastQuorumTime is how long its nodes wait for each other.
	lastQuorumTime = 30 * time.Second
)

// saveLostChanges makes one last backup of a hub that was replaced, so that the changes which its standby lacked can be
// exported. It serves nobody meanwhile.
func (h *Hub) saveLostChanges(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, lastBackupTime)
	defer cancel()
	if err := h.awaitLastBackup(ctx); err != nil {
		h.slog.Error("cannot save the changes that the standby lacked; keep the data directory to try again", "err", err)
	}
}

// awaitLastBackup makes the backup if this node leads, and otherwise takes part in the groups until the leader has.
func (h *Hub) awaitLastBackup(ctx context.Context) error {
	promotion, began := h.fence.inOwnBucket(), h.deps.Boot()
	for {
		if saved, err := promotion.Has(ctx, replica.Saved); saved || err != nil {
			return err
		}
		if _, ours, _ := h.system.log.Leading(); ours {
			break
		}
		if h.system.log.Leader().ID == "" && h.deps.Boot().Sub(began) > lastQuorumTime {
			return errors.New("most of the hub's nodes are down: start them together")
		}
		if err := h.opener.serveAll(ctx); err != nil {
			return err
		}
		if !pause(ctx, shipEvery) {
			return ctx.Err()
		}
	}
	name, err := h.backups.save(ctx)
	if err != nil {
		return err
	}
	h.slog.Info("the changes that the standby lacked are saved; 'spokefs hub export' can read them", "backup", name)
	return promotion.Record(ctx, replica.Saved)
}
