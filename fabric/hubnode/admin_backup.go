package hubnode

import (
	"context"

	"github.com/spokefs/spokefs/fabric/hubnode/internal/shipping"
	"github.com/spokefs/spokefs/internal/base/notice"
	"github.com/spokefs/spokefs/storage/backup"
)

// backupAdmin makes and lists backups of the metadata, and confirms restores.
type backupAdmin struct {
	adminBase
	backups    *backupScheduler
	bucket     *hubBucket
	namespaces *servedSet
	rollback   *rollbackGuard
	shipping   *shipping.Service
}

// Backup saves the metadata now, after any backup that is running, and returns the backup's name.
func (a backupAdmin) Backup(ctx context.Context) (string, error) {
	if err := a.onlyHub("backup"); err != nil {
		return "", err
	}
	return a.backups.save(ctx)
}

// ListBackups implements ops.Node.
func (a backupAdmin) ListBackups(ctx context.Context) ([]string, error) {
	if err := a.onlyHub("list backups"); err != nil {
		return nil, err
	}
	return backup.List(ctx, a.bucket.plain)
}

// Confirm accepts a restore or a rollback, so that the hub may delete and replace what the lost hub has left.
func (a backupAdmin) Confirm(ctx context.Context) error {
	if err := a.onlyHub("confirm"); err != nil {
		return err
	}
	if err := a.shipping.CompareStandby(ctx); err != nil {
		notice.Send(ctx, "cannot read the standby's bucket; if it has later changes, you must confirm again: "+err.Error())
	}
	if err := a.rollback.look(ctx); err != nil {
		return err
	}
	found := a.rollback.anyUnconfirmed()
	for _, s := range a.namespaces.all() {
		if err := s.group.sync(ctx); err != nil {
			return err
		}
		if !a.rollback.unconfirmed(s) {
			continue
		}
		found = true
		accept := s.collector.Adopt
		if s.restored() {
			accept = s.collector.Confirm
		}
		if err := accept(ctx, s.group.log.Anywhere()); err != nil {
			return withOp(s.info.Name, err)
		}
	}
	if !found {
		notice.Send(ctx, "there was nothing to confirm")
		return nil
	}
	return a.bucket.rollbacks.Confirm(ctx)
}
