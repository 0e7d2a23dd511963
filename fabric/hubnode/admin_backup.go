package hubnode

import (
	"context"

	"github.com/spokefs/spokefs/storage/backup"
)

// backupAdmin makes and lists backups of the metadata, and confirms restores.
type backupAdmin struct {
	adminBase
	backups    *backupScheduler
	bucket     *hubBucket
	namespaces *servedSet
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

// Confirm accepts a restore in all namespaces, so that garbage collection may delete again.
func (a backupAdmin) Confirm(ctx context.Context) error {
	if err := a.onlyHub("confirm"); err != nil {
		return err
	}
	for _, s := range a.namespaces.all() {
		if err := s.group.sync(ctx); err != nil {
			return err
		}
		if err := s.collector.Confirm(ctx, s.group.log.Anywhere()); err != nil {
			return withOp(s.info.Name, err)
		}
	}
	return nil
}
