package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/spokefs/spokefs/cmd/spokefs/control/gateway"
	"github.com/spokefs/spokefs/cmd/spokefs/setup"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/fsutil"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/internal/notice"
)

// History implements ops.Node.
func (p *Process) History(ctx context.Context, portal, name string) (out []admin.Version, err error) {
	past, dir, err := p.pastOfNamespace(ctx, portal)
	var versions []fsutil.Version
	if err == nil {
		versions, err = past.History(ctx, below(dir, name))
	}
	// The portal's directory may have had another path in some snapshots, or the portal may show a snapshot itself.
	fs, unusable := p.rootOf(ctx, portal)
	if unusable == nil && (dir != "/" || err != nil) {
		own, failed := fsutil.History(ctx, fs, name)
		if countSnapshots(own) >= countSnapshots(versions) && (failed == nil || err != nil) {
			versions, err = own, failed
		}
	}
	for _, v := range versions {
		out = append(out, admin.Version(v))
	}
	return out, err
}

func countSnapshots(versions []fsutil.Version) (n int) {
	for _, v := range versions {
		n += len(v.Snapshots)
	}
	return n
}

// below returns the path in a namespace of one in the portal of a directory.
func below(dir, name string) string { return path.Join(dir, path.Join("/", name)) }

// ListSnapshot implements ops.Node.
func (p *Process) ListSnapshot(ctx context.Context, l admin.SnapshotListing) (files []admin.File, err error) {
	if l.Limit < 1 {
		return nil, &fabric.Error{Op: "limit", Code: fabric.Invalid}
	}
	err = p.searchPast(ctx, l.Portal, func(past portalPast) error {
		a, err := past.Lookup(ctx, l.Snapshot, below(past.portalDir, l.Path))
		if err == nil && a.Type != fabric.TypeDir {
			return &fabric.Error{Op: l.Path, Code: fabric.NotDir}
		}
		if err == nil {
			files, err = listFrom(ctx, past.FS, a, l.Path, fabric.Pos{ByName: true, At: string(l.From)}, l.Limit)
		}
		return err
	})
	return files, err
}

// PreviewRestore implements ops.Node.
func (p *Process) PreviewRestore(ctx context.Context, r admin.Restore) (preview admin.RestorePreview, err error) {
	err = p.searchPast(ctx, r.Portal, func(past portalPast) error {
		past.WithAccess = givesAccessBack(r)
		found, err := past.Preview(ctx, r.Snapshot, below(past.portalDir, r.Path), below(past.portalDir, cmp.Or(r.To, r.Path)))
		for i, name := range found.Paths {
			found.Paths[i] = path.Join("/", strings.TrimPrefix(name, past.portalDir))
		}
		preview = admin.RestorePreview(found)
		return err
	})
	return preview, err
}

// Restore implements ops.Node.
func (p *Process) Restore(ctx context.Context, r admin.Restore) error {
	err := p.searchPast(ctx, r.Portal, func(past portalPast) error {
		past.Recreated = p.quotaRestorer(past.FS, r.Portal, past.top)
		past.Overwriting = func(ctx context.Context) error { return p.keepForUndo(ctx, r) }
		past.WithAccess = givesAccessBack(r)
		return past.Restore(ctx, r.Snapshot, below(past.portalDir, r.Path), below(past.portalDir, cmp.Or(r.To, r.Path)))
	})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, newPortalTime)
	defer cancel()
	p.refresh(ctx) // so that this node's portals find their new directories at once; refreshLoop reports a failure
	return nil
}

// givesAccessBack is also true when a restore is undone, because it was that restore which took the access away.
func givesAccessBack(r admin.Restore) bool {
	return r.WithAccess || namespace.IsUndoSnapshot(r.Snapshot)
}

// portalPast is a way to the snapshots of a portal's files.
type portalPast struct {
	fsutil.Past
	top       string // the directory of the namespace that FS shows
	portalDir string // the portal's directory in FS
}

// searchPast has use look for a snapshot through the portal's directories first, which follows their renames. Then it goes by
// the paths that snapshots were taken of, which finds removed directories, and also the portal's own.
func (p *Process) searchPast(ctx context.Context, portal string, use func(portalPast) error) error {
	whole, dir, unavailable := p.pastOfNamespace(ctx, portal)
	fs, err := p.rootOf(ctx, portal)
	if err == nil {
		err = use(portalPast{Past: fsutil.Past{FS: fs}, top: dir, portalDir: "/"})
	}
	notFound := errors.Is(err, fsutil.ErrNotInSnapshot) || errors.Is(err, errNoDirectory) || fabric.CodeOf(err) == fabric.Stale
	if !notFound || unavailable != nil {
		return err
	}
	return use(portalPast{Past: whole, top: "/", portalDir: dir})
}

// pastOfNamespace returns the snapshots of a live portal's whole namespace, and the portal's directory in it.
func (p *Process) pastOfNamespace(ctx context.Context, portal string) (_ fsutil.Past, dir string, _ error) {
	whole, dir, err := p.spoke.Site.Widened(portal)
	if err != nil {
		return fsutil.Past{}, "", &fabric.Error{Op: "portal " + portal, Code: fabric.CodeOf(err)}
	}
	hub := p.frontEndHub()
	if further := p.spoke.HubOf(portal); further != nil {
		hub = further
	}
	asking, cancel := context.WithTimeout(ctx, newPortalTime)
	defer cancel()
	known, _ := hub.SnapshotRoots(asking, p.spoke.Site.NamespaceOf(portal)) // without them, the restore knows less
	return fsutil.Past{FS: whole.As(fabric.Cred{Origin: gateway.Origin(ctx)}), Known: known}, dir, nil
}

// keepForUndo takes the snapshot that can undo a restore, and says how to use it. One of the whole namespace costs no more
// than one of a directory, and outlasts that directory's removal.
func (p *Process) keepForUndo(ctx context.Context, r admin.Restore) error {
	portal, _, err := p.spoke.Site.Widened(r.Portal)
	if err != nil || portal.Policy().ReadOnly { // one that cannot be widened shows a snapshot
		return fabric.ReadOnly
	}
	name := p.recentUndoSnapshot(ctx, r)
	if name == "" {
		name = namespace.UndoSnapshotName(time.Now(), rand.Uint32())
		err = p.takeUndoSnapshot(ctx, r.Portal, name)
	}
	switch {
	case err == nil:
		undo := setup.Command("snapshot", "restore", r.Portal+":"+below("/", cmp.Or(r.To, r.Path)), name)
		notice.Send(ctx, "a snapshot keeps the present files for a day; to bring them back, run: "+undo)
	case errors.Is(err, fabric.Unsupported):
		notice.Send(ctx, "this restore cannot be undone, because the hub runs release 0.6.0")
	default:
		return err
	}
	return nil
}

func (p *Process) takeUndoSnapshot(ctx context.Context, portal, name string) error {
	ns := p.spoke.Site.NamespaceOf(portal)
	if hub := cmp.Or(p.spoke.HubOf(portal), p.remote); hub != nil {
		return hub.TakeUndoSnapshot(ctx, ns, name)
	}
	return p.gateway.OnBehalfOf(ctx).TakeSnapshot(ctx, admin.Snapshot{Namespace: ns, Name: name})
}

// recentUndoSnapshot returns one of the last hour that has the file which a restore will replace, or "". A script that restores
// many files one by one thus needs only one.
func (p *Process) recentUndoSnapshot(ctx context.Context, r admin.Restore) string {
	fs, err := p.rootOf(ctx, r.Portal)
	if err != nil {
		return ""
	}
	to := cmp.Or(r.To, r.Path)
	if a, err := fsutil.Lookup(ctx, fs, to); err != nil || a.Type == fabric.TypeDir { // comparing trees costs more than a snapshot
		return ""
	}
	versions, err := fsutil.History(ctx, fs, to)
	if err != nil {
		return ""
	}
	oldest := namespace.UndoSnapshotName(time.Now().Add(-time.Hour), 0)
	for _, name := range slices.Backward(versions[len(versions)-1].Snapshots) {
		if namespace.IsUndoSnapshot(name) && name >= oldest {
			return name
		}
	}
	return ""
}

// quotaRestorer returns a function for fsutil.Past.Recreated that gives directories their quotas back. top is the
// directory of the namespace that fs shows.
func (p *Process) quotaRestorer(fs fabric.FS, portal, top string) func(context.Context, fabric.Attr, fabric.Attr, string) error {
	const mostWarnings = 20
	warnings := 0
	return func(ctx context.Context, was, now fabric.Attr, name string) error {
		if was.Tree.Live() != was.Ino.Live() || now.Tree == now.Ino {
			return nil
		}
		if err := fs.Sync(ctx, now.Ino); err != nil { // the hub may not have the directory yet
			return err
		}
		dir := below(top, name)
		var why string
		switch err := p.restoreQuota(ctx, portal, dir, was.Ino); fabric.CodeOf(err) {
		case fabric.NotExist:
			why = "which only a snapshot of cluster version 14 or later brings back"
		case fabric.Denied:
			why = "which a spoke whose grant excludes root cannot bring back"
		default:
			return err
		}
		warnings++
		if warnings <= mostWarnings {
			notice.Send(ctx, fmt.Sprintf("%+.200q had a quota, %s; see 'spokefs quota set'", dir, why))
		}
		return nil
	}
}

// restoreQuota gives a directory the quota of one in a snapshot. Its errors are those of spokenode.Remote.RestoreQuota.
func (p *Process) restoreQuota(ctx context.Context, portal, dir string, from fabric.Ino) error {
	namespace := p.spoke.Site.NamespaceOf(portal)
	if hub := cmp.Or(p.spoke.HubOf(portal), p.remote); hub != nil {
		return hub.RestoreQuota(ctx, namespace, dir, from)
	}
	saved, err := p.hub.SavedQuota(ctx, namespace, from)
	if err != nil {
		return err
	}
	if saved.Bytes == 0 && saved.Inodes == 0 {
		return fabric.NotExist
	}
	return p.gateway.OnBehalfOf(ctx).SetQuota(ctx, admin.Quota{Namespace: namespace, Path: dir, Bytes: saved.Bytes, Inodes: saved.Inodes})
}
