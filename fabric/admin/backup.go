package admin

import (
	"context"
	"net/http"
	"net/url"
)

// Backups has a hub's operations for disaster recovery.
type Backups interface {
	// Backup saves the metadata to the bucket now, and returns the backup's name.
	Backup(ctx context.Context) (string, error)
	// Confirm accepts a restore, and lets garbage collection delete packs again.
	Confirm(ctx context.Context) error
}

// BackupLister is an optional interface of a Node that lists the backups in its bucket.
type BackupLister interface {
	// ListBackups returns their names, oldest first. Each begins with its time in UTC.
	ListBackups(ctx context.Context) ([]string, error)
}

// ListBackups implements BackupLister.
func (c *Client) ListBackups(ctx context.Context) ([]string, error) {
	return get[[]string](ctx, c, "/v1/backups")
}

func backupRoutes(mux *http.ServeMux, n Node) {
	if l, ok := n.(BackupLister); ok {
		query(mux, "/v1/backups", func(ctx context.Context, _ url.Values) (any, error) { return l.ListBackups(ctx) })
	}
	post(mux, "/v1/backup", func(ctx context.Context, _ *struct{}) (any, error) { return n.Backup(ctx) })
	post(mux, "/v1/confirm", func(ctx context.Context, _ *struct{}) (any, error) { return nil, n.Confirm(ctx) })
}

// Backup implements Node.
func (c *Client) Backup(ctx context.Context) (name string, err error) {
	err = c.post(ctx, "/v1/backup", struct{}{}, decodeInto(&name))
	return name, err
}

// Confirm implements Node.
func (c *Client) Confirm(ctx context.Context) error {
	return c.post(ctx, "/v1/confirm", struct{}{}, nil)
}
