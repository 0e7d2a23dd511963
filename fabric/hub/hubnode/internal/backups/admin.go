package backups

import (
	"context"

	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/adminop"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/shipping"
	"github.com/spokefs/spokefs/internal/notice"
	"github.com/spokefs/spokefs/storage/backup"
)

// Admin makes and lists backups of the metadata, and confirms restores.
type Admin struct {
	hub      *adminop.Hub
	backups  *Scheduler
	shipping *shipping.Service
}

// NewAdmin returns the operations of a hub. The zero Admin has those of a spoke, which fail.
func NewAdmin(hub *adminop.Hub, s *Scheduler, sh *shipping.Service) Admin { return Admin{hub, s, sh} }

// Backup saves the metadata now, after any backup that is running, and returns the backup's name.
func (a Admin) Backup(ctx context.Context) (string, error) {
	if err := a.hub.Only("backup"); err != nil {
		return "", err
	}
	return a.backups.Save(ctx)
}

// ListBackups implements ops.Node.
func (a Admin) ListBackups(ctx context.Context) ([]string, error) {
	if err := a.hub.Only("list backups"); err != nil {
		return nil, err
	}
	return backup.List(ctx, a.backups.node.Bucket.Plain)
}

// Confirm accepts a restore or a rollback, so that the hub may delete and replace what the lost hub has left.
func (a Admin) Confirm(ctx context.Context) error {
	if err := a.hub.Only("confirm"); err != nil {
		return err
	}
	if err := a.shipping.CompareOwnLog(ctx); err != nil {
		return err
	}
	if err := a.shipping.CompareStandby(ctx); err != nil {
		notice.Send(ctx, "cannot read the standby's bucket; if it has later changes, you must confirm again: "+err.Error())
	}
	found, err := a.backups.rollback.Confirm(ctx)
	if err == nil && !found {
		notice.Send(ctx, "there was nothing to confirm")
	}
	return err
}
