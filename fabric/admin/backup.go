package admin

import (
	"context"
)

// Backups has a hub's operations for disaster recovery.
type Backups interface {
	// Backup saves the metadata to the bucket now, and returns the backup's name.
	Backup(ctx context.Context) (string, error)
	// Confirm accepts a restore, and lets garbage collection delete packs again.
	Confirm(ctx context.Context) error
}
