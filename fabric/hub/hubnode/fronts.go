package hubnode

import (
	"context"
	"encoding/json"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/fsutil"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/serving"
	"github.com/spokefs/spokefs/fabric/identity"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/internal/notice"
)

// SnapshotTimes implements wire.FrontEndHelper.
func (g rpcHandler) SnapshotTimes(ctx context.Context, p identity.Peer, ns string) ([]byte, error) {
	if _, _, err := g.authorize(ctx, p, ns); err != nil {
		return nil, err
	}
	times, err := g.h.SnapshotTimes(ctx, ns)
	if err != nil {
		return nil, err
	}
	return json.Marshal(times)
}

// SnapshotTimes returns when the snapshots of a namespace were taken, by name.
func (h *Hub) SnapshotTimes(ctx context.Context, ns string) (map[string]fabric.Time, error) {
	times := map[string]fabric.Time{}
	err := h.viewSynced(ctx, ns, func(v kv.View) {
		for s := range namespace.Snapshots(v) {
			times[s.Name] = s.Taken
		}
	})
	return times, err
}

// SnapshotRoots answers a spoke's call for Hub.SnapshotRoots.
func (g rpcHandler) SnapshotRoots(ctx context.Context, p identity.Peer, ns string) ([]byte, error) {
	if _, _, err := g.authorize(ctx, p, ns); err != nil {
		return nil, err
	}
	roots, err := g.h.SnapshotRoots(ctx, ns)
	if err != nil {
		return nil, err
	}
	return json.Marshal(roots)
}

// SnapshotRoots returns the directories of a namespace's snapshots, oldest first.
func (h *Hub) SnapshotRoots(ctx context.Context, ns string) (roots []fsutil.KnownSnapshot, err error) {
	err = h.viewSynced(ctx, ns, func(v kv.View) {
		for _, s := range namespace.SnapshotsByAge(v) {
			roots = append(roots, fsutil.KnownSnapshot{Name: s.Name, Path: s.Path, Root: s.Root.In(s.Number)})
		}
	})
	return roots, err
}

// SavedQuota returns the limits that a directory of a snapshot had. They are zero if the snapshot does not have them.
func (h *Hub) SavedQuota(ctx context.Context, ns string, dir fabric.Ino) (q namespace.Quota, err error) {
	err = h.viewSynced(ctx, ns, func(v kv.View) { q, _ = namespace.SavedQuota(v, dir) })
	return q, err
}

// RestoreQuota answers a spoke that has restored a directory. Only a spoke that may write as root is heard. Such a spoke could
// escape any directory's quota anyway, by removing that directory.
func (g rpcHandler) RestoreQuota(ctx context.Context, p identity.Peer, request []byte) error {
	var r struct {
		Namespace string
		Path      []byte
		From      fabric.Ino
	}
	if err := json.Unmarshal(request, &r); err != nil {
		return fabric.Invalid
	}
	n, readOnly, err := g.authorize(ctx, p, r.Namespace)
	if err != nil {
		return err
	}
	if readOnly || !g.h.system.GrantsRoot(p.Spoke, r.Namespace) {
		return fabric.Denied
	}
	return g.redirect(n.Group, g.h.restoreQuota(ctx, n, string(r.Path), r.From))
}

// restoreQuota changes no quota that exists, and never that of the root.
func (h *Hub) restoreQuota(ctx context.Context, n *serving.Namespace, path string, from fabric.Ino) error {
	saved, err := h.SavedQuota(ctx, n.Info.Name, from)
	if err != nil {
		return err
	}
	if saved.Bytes == 0 && saved.Inodes == 0 {
		return fabric.NotExist
	}
	dir, err := n.Directory(path)
	if err != nil {
		return err
	}
	v, done := n.State.View()
	a, _ := namespace.GetAttr(v, dir)
	done()
	if dir == fabric.RootIno || a.Tree == dir {
		return fabric.Exist
	}
	return h.admin().SetQuota(ctx, admin.Quota{Namespace: n.Info.Name, Path: path, Bytes: saved.Bytes, Inodes: saved.Inodes})
}

// TakeUndoSnapshot answers a spoke that is about to restore. Any spoke that may write is heard, since such snapshots are few
// and expire.
func (g rpcHandler) TakeUndoSnapshot(ctx context.Context, p identity.Peer, request []byte) ([]byte, error) {
	var r struct{ Namespace, Name string }
	if err := json.Unmarshal(request, &r); err != nil || !namespace.IsUndoSnapshot(r.Name) {
		return nil, fabric.Invalid
	}
	n, readOnly, err := g.authorize(ctx, p, r.Namespace)
	if err != nil {
		return nil, err
	}
	if readOnly {
		return nil, fabric.ReadOnly
	}
	var warnings []string
	ctx = notice.To(ctx, func(text string) { warnings = append(warnings, text) })
	if err := g.h.admin().TakeSnapshot(ctx, admin.Snapshot{Namespace: r.Namespace, Name: r.Name}); err != nil {
		return nil, g.redirect(n.Group, err)
	}
	return json.Marshal(warnings)
}

// viewSynced shows read a namespace with all that was committed before the call.
func (h *Hub) viewSynced(ctx context.Context, ns string, read func(kv.View)) error {
	n, err := h.namespaces.Get(ns)
	if err == nil {
		err = n.Sync(ctx)
	}
	if err != nil {
		return err
	}
	v, done := n.State.View()
	defer done()
	read(v)
	return nil
}
