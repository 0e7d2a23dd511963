package spoke

import (
	"context"
	"errors"
	"strings"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/content"
)

// snapshotTree is the directory in a snapshot that a portal shows. Nothing in it changes, so each call only checks that
// the snapshot still exists, by R on its header. See "Snapshot portals" in docs/internals/coherence.md.
type snapshotTree struct {
	root  fabric.Ino
	taken fabric.Time
}

// unconfined returns r without its restriction to a snapshot.
func (r resolver) unconfined() resolver {
	r.snapshot = nil
	return r
}

func (t *snapshotTree) header() fabric.Ino { return namespace.SnapshotHeader(t.root.Snapshot()) }

// check returns Stale if the snapshot is gone, or if ino is not in it. An NFS client may have such a handle from when the
// portal showed another tree.
func (t *snapshotTree) check(ctx context.Context, r resolver, ino fabric.Ino) error {
	if ino.Snapshot() != t.root.Snapshot() {
		return fabric.Stale
	}
	header, err := r.unconfined().loadInode(ctx, t.header(), false)
	if err == nil && header.Btime != t.taken {
		return fabric.Stale
	}
	return err
}

// held reports whether the snapshot may be used without asking the hub.
func (t *snapshotTree) held(s *Spoke) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := s.meta.inodes[t.header()]
	return s.meta.readable(n) && n.state.Btime == t.taken
}

func (t *snapshotTree) findRoot(ctx context.Context, r resolver) (fabric.Ino, error) {
	err := t.check(ctx, r, t.root)
	if fabric.CodeOf(err) == fabric.Stale {
		return 0, &fabric.Error{Op: "open portal", Code: fabric.NotExist, Err: errors.New("its snapshot has been removed")}
	}
	return t.root, err
}

func (t *snapshotTree) stat(ctx context.Context, r resolver, ino fabric.Ino) (fabric.Attr, error) {
	if err := t.check(ctx, r, ino); err != nil {
		return fabric.Attr{}, err
	}
	return r.unconfined().stat(ctx, ino)
}

func (t *snapshotTree) loadInode(ctx context.Context, r resolver, ino fabric.Ino) (namespace.Inode, error) {
	if err := t.check(ctx, r, ino); err != nil {
		return namespace.Inode{}, err
	}
	return r.unconfined().loadInode(ctx, ino, false)
}

func (t *snapshotTree) lookup(ctx context.Context, r resolver, dir fabric.Ino, name string, want int) (fabric.Attr, error) {
	if err := t.check(ctx, r, dir); err != nil {
		return fabric.Attr{}, err
	}
	return r.unconfined().lookup(ctx, dir, name, want)
}

func (t *snapshotTree) eachEntry(ctx context.Context, r resolver, dir fabric.Ino, from fabric.Pos, yield func(*fabric.Entry) bool) error {
	if err := t.check(ctx, r, dir); err != nil {
		return err
	}
	return r.unconfined().eachEntry(ctx, dir, from, yield)
}

// readSnapshot reads a file of a snapshot's portal.
func (h *handle) readSnapshot(ctx context.Context, p []byte, off int64) (int, error) {
	r := h.v.resolver()
	r.forRead = true
	v := h.inSnapshot.Load()
	if v == nil {
		st, err := r.loadInode(ctx, h.ino, false)
		if err != nil {
			return 0, err
		}
		v = &content.Version{Base: st.Content, Size: st.Size}
		h.inSnapshot.Store(v)
	} else if err := r.snapshot.check(ctx, r, h.ino); err != nil {
		return 0, err
	}
	return h.readVersion(ctx, v, p, off)
}

// bucketSettings begins the names of the xattrs in which a portal's root has the settings of its S3 bucket.
const bucketSettings = "trusted.spokefs.s3."

// loadXattrsFor is loadXattrs for a caller who wants one name. A snapshot's portal takes its bucket's settings from the
// live directory, because a policy in a snapshot could never be withdrawn.
func (v *view) loadXattrsFor(ctx context.Context, ino fabric.Ino, name string) ([]namespace.Xattr, error) {
	if t := v.p.snapshot; t == nil || ino != t.root || !strings.HasPrefix(name, bucketSettings) {
		return v.loadXattrs(ctx, ino)
	}
	live, err := v.resolver().unconfined().loadInode(ctx, ino.Live(), false)
	if fabric.CodeOf(err) == fabric.Stale {
		return nil, nil
	}
	return live.Xattrs, err
}
