package hubnode

import (
	"context"
	"time"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/host"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/hubbucket"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/restore"
	"github.com/spokefs/spokefs/storage/backup"
)

// ScheduleBackups makes periodic backups until Close.
func (h *Hub) ScheduleBackups() {
	h.life.done.Go(func() { h.backups.Run(h.life.ctx) })
}

// BackupAtStop makes a last backup of a hub with one node, which serves spokes meanwhile, and then adds their last changes to the
// bucket's log. In a larger hub the remaining nodes keep making backups. An unconfirmed restore is not saved, because it may have
// used the wrong backup. A hub that was replaced always saves what its successor lacks, even if ctx has ended.
func (h *Hub) BackupAtStop(ctx context.Context) {
	if h.Replaced() {
		h.shipping.SaveLostChanges(h.life.ctx)
		return
	}
	if len(h.cluster.knownNodes()) > 1 || h.life.ctx.Err() != nil || h.rollback.AnyUnconfirmed() {
		return
	}
	if fault := h.bucket.stored.fault(); fault != "" {
		h.slog.Warn("no metadata backup at shutdown: the bucket is failing", "err", fault)
		return
	}
	if err := h.backups.SaveAndLog(ctx); err != nil {
		h.slog.Error("metadata backup failed", "err", err)
	}
	if err := h.shipping.Finish(ctx); err != nil {
		h.slog.Error("the bucket may lack the last changes; keep the data directory", "err", err)
	}
}

// Backups returns the names of the backups in a hub's bucket, oldest first.
func Backups(ctx context.Context, cfg config.Hub, h host.Host) ([]string, error) {
	b, err := hubbucket.OpenDecrypted(ctx, cfg, h)
	if err != nil {
		return nil, err
	}
	return backup.List(ctx, b)
}

// MisdatedBackups returns when those backups were made whose names have a later time. After a clock was ahead, names stay ahead
// so that they stay in order. It passes over backups that it cannot read.
func MisdatedBackups(ctx context.Context, cfg config.Hub, names []string, h host.Host) (map[string]time.Time, error) {
	b, err := hubbucket.OpenDecrypted(ctx, cfg, h)
	if err != nil {
		return nil, err
	}
	taken := map[string]time.Time{}
	for _, name := range names {
		m, err := backup.Read(ctx, b, name)
		if err == nil && m.RecordsFrom().Sub(m.Taken) > time.Minute {
			taken[name] = m.Taken
		}
	}
	return taken, ctx.Err()
}

// Restored says what a restore has made.
type Restored = restore.Result

// Restore fills an empty data directory from a backup in the bucket, or with the name "" from the newest state that the bucket has.
// It refuses if a hub still uses the bucket, and locks out the lost hub. Spokes then establish new sessions.
func Restore(ctx context.Context, cfg config.Hub, name string, h host.Host) (Restored, error) {
	return restore.Run(ctx, cfg, name, h)
}

// VerifyBackup restores a backup into a temporary directory and checks it as fsck does. With the name "" it checks the log
// too. It only reads the bucket, and leaves the data directory alone, so it is safe beside a running hub.
func VerifyBackup(ctx context.Context, cfg config.Hub, name string, h host.Host) (taken time.Time, found []admin.Problem, err error) {
	return restore.Verify(ctx, cfg, name, h)
}
