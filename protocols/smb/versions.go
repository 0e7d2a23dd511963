package smb

import (
	"context"
	"iter"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spokefs/spokefs/fabric"
)

// Samba offers a directory of snapshots as Previous Versions if their names say when they were taken. So in the mounts
// for Samba, each snapshot has a second name of that form.
const (
	versionPrefix = "GMT-"
	versionFormat = versionPrefix + "%Y.%m.%d-%H.%M.%S"
	versionLayout = versionPrefix + "2006.01.02-15.04.05"
)

// versionNames returns the second name of each snapshot. Of those taken in the same second, the later ones get the
// following seconds.
func versionNames(taken map[string]fabric.Time) map[string]string {
	names := slices.Sorted(maps.Keys(taken))
	slices.SortStableFunc(names, func(a, b string) int { return time.Unix(0, int64(taken[a])).Compare(time.Unix(0, int64(taken[b]))) })
	out, last := map[string]string{}, int64(0)
	for _, name := range names {
		last = max(last+1, int64(taken[name])/int64(time.Second))
		out[name] = time.Unix(last, 0).UTC().Format(versionLayout)
	}
	return out
}

// versionCache keeps the second names until a SnapshotDir shows that snapshots have changed.
type versionCache struct {
	portal string
	times  func(context.Context, string) (map[string]fabric.Time, error)
	turn   chan struct{} // a lock that guards the fields below
	asOf   fabric.Time   // the newest mtime of a SnapshotDir when names was fetched
	names  map[string]string
}

func (c *versionCache) get(ctx context.Context, fs fabric.FS, dir fabric.Ino) (map[string]string, error) {
	a, err := fs.Stat(ctx, dir)
	if err != nil {
		return nil, err
	}
	select {
	case c.turn <- struct{}{}:
		defer func() { <-c.turn }()
	case <-ctx.Done():
		return nil, fabric.Canceled
	}
	if c.names == nil || a.Mtime > c.asOf {
		taken, err := c.times(ctx, c.portal)
		if err != nil {
			return nil, err
		}
		c.names, c.asOf = versionNames(taken), a.Mtime
	}
	return c.names, nil
}

// versionedFS is an FS whose snapshots have second names.
type versionedFS struct {
	fabric.FS
	names *versionCache
}

// Lookup implements fabric.FS.
func (v *versionedFS) Lookup(ctx context.Context, dir fabric.Ino, name string) (fabric.Attr, error) {
	if dir.Snapshot() != fabric.SnapshotNames || !strings.HasPrefix(name, versionPrefix) {
		return v.FS.Lookup(ctx, dir, name)
	}
	names, err := v.names.get(ctx, v.FS, dir)
	if err != nil {
		return fabric.Attr{}, err
	}
	for own, second := range names {
		if second == name {
			return v.FS.Lookup(ctx, dir, own)
		}
	}
	return v.FS.Lookup(ctx, dir, name)
}

// ReadDir implements fabric.FS. A SnapshotDir lists the second names only, and by cookie only, as a mount does.
func (v *versionedFS) ReadDir(ctx context.Context, dir fabric.Ino, from fabric.Pos) iter.Seq2[fabric.Entry, error] {
	if dir.Snapshot() != fabric.SnapshotNames {
		return v.FS.ReadDir(ctx, dir, from)
	}
	return func(yield func(fabric.Entry, error) bool) {
		names, err := v.names.get(ctx, v.FS, dir)
		if err != nil {
			yield(fabric.Entry{}, err)
			return
		}
		for e, err := range v.FS.ReadDir(ctx, dir, from) {
			if second, ok := names[e.Name]; ok {
				e.Name = second
			}
			if !yield(e, err) {
				return
			}
		}
	}
}

// StatFSAt implements fabric.DirStatFS.
func (v *versionedFS) StatFSAt(ctx context.Context, ino fabric.Ino) (fabric.Usage, error) {
	return fabric.StatFSAt(ctx, v.FS, ino)
}

// ContentID implements fabric.ContentIdentifier.
func (v *versionedFS) ContentID(ctx context.Context, ino fabric.Ino, wait time.Duration) (fabric.ContentID, bool, error) {
	return fabric.IdentifyContent(ctx, v.FS, ino, wait)
}
