package api

import (
	"context"
	"fmt"
	"io"
	"net/http"
)

// Namespaces lists the namespaces in which the caller has a role.
func (c *Client) Namespaces(ctx context.Context) ([]Namespace, error) {
	return list[Namespace](ctx, c, at("/namespaces"))
}

// Namespace returns one namespace.
func (c *Client) Namespace(ctx context.Context, namespace string) (Namespace, error) {
	return get[Namespace](ctx, c, at("/namespaces/%s", namespace))
}

// PutNamespace creates an empty namespace, unless it exists. Its root belongs to root, and no portal exports it.
func (c *Client) PutNamespace(ctx context.Context, namespace string) (Namespace, error) {
	return put[Namespace](ctx, c, at("/namespaces/%s", namespace), nil)
}

// PutNamespaceWithChunkSize is PutNamespace with a mean chunk size, which an existing namespace must have too.
func (c *Client) PutNamespaceWithChunkSize(ctx context.Context, namespace string, bytes int64) (Namespace, error) {
	return put[Namespace](ctx, c, at("/namespaces/%s", namespace).with("chunk_size", fmt.Sprint(bytes)), nil)
}

// RemoveNamespace starts to remove a namespace. force also removes its portals, and purge deletes its objects.
func (c *Client) RemoveNamespace(ctx context.Context, namespace string, force, purge bool) (Job, error) {
	return call[Job](ctx, c, http.MethodDelete, at("/namespaces/%s", namespace).with("force", fmt.Sprint(force)).with("purge", fmt.Sprint(purge)), nil)
}

// Snapshots lists snapshots, oldest first.
func (c *Client) Snapshots(ctx context.Context, namespace string) ([]Snapshot, error) {
	return list[Snapshot](ctx, c, at("/namespaces/%s/snapshots", namespace))
}

// Snapshot returns one snapshot.
func (c *Client) Snapshot(ctx context.Context, namespace, name string) (Snapshot, error) {
	return get[Snapshot](ctx, c, at("/namespaces/%s/snapshots/%s", namespace, name))
}

// PutSnapshot takes a snapshot, unless one of that name and path exists.
func (c *Client) PutSnapshot(ctx context.Context, namespace, name string, r SnapshotRequest) (Snapshot, error) {
	return put[Snapshot](ctx, c, at("/namespaces/%s/snapshots/%s", namespace, name), r)
}

// RemoveSnapshot removes a snapshot.
func (c *Client) RemoveSnapshot(ctx context.Context, namespace, name string) error {
	return c.delete(ctx, at("/namespaces/%s/snapshots/%s", namespace, name))
}

// Schedule returns when snapshots are taken.
func (c *Client) Schedule(ctx context.Context, namespace string) (Schedule, error) {
	return get[Schedule](ctx, c, at("/namespaces/%s/snapshot-schedule", namespace))
}

// PutSchedule replaces the schedule of snapshots. One without tiers turns it off.
func (c *Client) PutSchedule(ctx context.Context, namespace string, s Schedule) (Schedule, error) {
	return put[Schedule](ctx, c, at("/namespaces/%s/snapshot-schedule", namespace), s)
}

// Quotas lists quotas and their usage.
func (c *Client) Quotas(ctx context.Context, namespace string) ([]Quota, error) {
	return list[Quota](ctx, c, at("/namespaces/%s/quotas", namespace))
}

// PutQuota limits a directory tree, and returns once its files have been counted.
func (c *Client) PutQuota(ctx context.Context, namespace, path string, l QuotaLimits) (Quota, error) {
	return put[Quota](ctx, c, at("/namespaces/%s/quota", namespace).with("path", path), l)
}

// RemoveQuota removes the quota of a directory.
func (c *Client) RemoveQuota(ctx context.Context, namespace, path string) error {
	return c.delete(ctx, at("/namespaces/%s/quota", namespace).with("path", path))
}

// Imports lists imports and their progress.
func (c *Client) Imports(ctx context.Context, namespace string) ([]Import, error) {
	return list[Import](ctx, c, at("/namespaces/%s/imports", namespace))
}

// Import returns one import.
func (c *Client) Import(ctx context.Context, namespace, id string) (Import, error) {
	return get[Import](ctx, c, at("/namespaces/%s/imports/%s", namespace, id))
}

// StartImport starts, resumes or repeats the import of that source and path.
func (c *Client) StartImport(ctx context.Context, namespace string, r ImportRequest) (Import, error) {
	return post[Import](ctx, c, at("/namespaces/%s/imports", namespace), r)
}

// PauseImport pauses an import until it is started again.
func (c *Client) PauseImport(ctx context.Context, namespace, id string) (Import, error) {
	return post[Import](ctx, c, at("/namespaces/%s/imports/%s/pause", namespace, id), nil)
}

// Garbage accounts for every byte of a namespace in the bucket.
func (c *Client) Garbage(ctx context.Context, namespace string) (Garbage, error) {
	return get[Garbage](ctx, c, at("/namespaces/%s/garbage", namespace))
}

// Collect starts a garbage collection.
func (c *Client) Collect(ctx context.Context, namespace string) (Job, error) {
	return post[Job](ctx, c, at("/namespaces/%s/collections", namespace), nil)
}

// Scrub starts to verify and repair packs.
func (c *Client) Scrub(ctx context.Context, namespace string, r ScrubRequest) (Job, error) {
	return post[Job](ctx, c, at("/namespaces/%s/scrubs", namespace), r)
}

// Undelete recovers condemned packs.
func (c *Client) Undelete(ctx context.Context, namespace string, r UndeleteRequest) (Undeleted, error) {
	return post[Undeleted](ctx, c, at("/namespaces/%s/undeletions", namespace), r)
}

// Release releases files that are held for an unreachable spoke.
func (c *Client) Release(ctx context.Context, namespace string, r ReleaseRequest) (Released, error) {
	return post[Released](ctx, c, at("/namespaces/%s/releases", namespace), r)
}

// Portals lists the portals of the namespaces in which the caller has a role.
func (c *Client) Portals(ctx context.Context) ([]Portal, error) {
	return list[Portal](ctx, c, at("/portals"))
}

// Portal returns one portal.
func (c *Client) Portal(ctx context.Context, name string) (Portal, error) {
	return get[Portal](ctx, c, at("/portals/%s", name))
}

// PutPortal creates or replaces a portal.
func (c *Client) PutPortal(ctx context.Context, p Portal) (Portal, error) {
	return put[Portal](ctx, c, at("/portals/%s", p.Name), p)
}

// RemovePortal removes a portal. Its files stay in the namespace.
func (c *Client) RemovePortal(ctx context.Context, name string) error {
	return c.delete(ctx, at("/portals/%s", name))
}

// Entries lists a directory of a portal.
func (c *Client) Entries(ctx context.Context, portal, path string) ([]Entry, error) {
	return list[Entry](ctx, c, at("/portals/%s/entries", portal).with("path", path))
}

// History lists the versions of a file in snapshots, oldest first.
func (c *Client) History(ctx context.Context, portal, path string) ([]Entry, error) {
	return list[Entry](ctx, c, at("/portals/%s/history", portal).with("path", path))
}

// ReadFile copies a file of a portal to w.
func (c *Client) ReadFile(ctx context.Context, portal, path string, w io.Writer) error {
	return c.download(ctx, at("/portals/%s/file", portal).with("path", path), w)
}

// PutFile creates or replaces a file of a portal, as root.
func (c *Client) PutFile(ctx context.Context, portal, path string, content io.Reader) error {
	return c.do(ctx, http.MethodPut, at("/portals/%s/file", portal).with("path", path), content)
}

// PutDirectory creates a directory of a portal and its parents, as root.
func (c *Client) PutDirectory(ctx context.Context, portal, path string) error {
	return c.do(ctx, http.MethodPut, at("/portals/%s/directory", portal).with("path", path), nil)
}

// RemoveTree removes a file, or a directory and everything below it, as root. A missing path is no error.
func (c *Client) RemoveTree(ctx context.Context, portal, path string) error {
	return c.delete(ctx, at("/portals/%s/tree", portal).with("path", path))
}

// PutAccess sets the owner and the mode of a file or directory.
func (c *Client) PutAccess(ctx context.Context, portal, path string, a Access) error {
	return c.do(ctx, http.MethodPut, at("/portals/%s/access", portal).with("path", path), a)
}

// Restore starts to copy a file or tree out of a snapshot.
func (c *Client) Restore(ctx context.Context, portal string, r RestoreRequest) (Job, error) {
	return post[Job](ctx, c, at("/portals/%s/restores", portal), r)
}
