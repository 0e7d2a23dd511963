package spoke

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/internal/catalogue"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/content"
)

// snapshotTree is the directory in a snapshot that a portal shows. Nothing in it changes, so each call only checks that
// the snapshot still exists, by R on its header, and then reads the catalogue. Whenever there is none or it cannot be
// read, the call goes the ordinary way. See "Snapshot portals" in docs/internals/coherence.md.
type snapshotTree struct {
	s     *Spoke
	root  fabric.Ino
	taken fabric.Time
	path  string // of root, for display

	catalogue atomic.Pointer[openCatalogue] // nil until a call has used it
	sizes     atomic.Pointer[fileSizes]     // nil until a mount has asked
	// damagedUntil keeps calls from a catalogue that was found damaged, since each attempt would wait for a repair.
	damagedUntil atomic.Int64
	removed      atomic.Bool // what the hub last said of the snapshot; a restore may bring it back
}

// unconfined returns r without its restriction to a snapshot.
func (r resolver) unconfined() resolver {
	r.snapshot = nil
	return r
}

func (t *snapshotTree) headerIno() fabric.Ino { return namespace.SnapshotHeader(t.root.Snapshot()) }

// header returns the snapshot's header. It fails with Stale if the snapshot is gone, or if ino is not in it. An NFS client
// may have such a handle from when the portal showed another tree.
func (t *snapshotTree) header(ctx context.Context, r resolver, ino fabric.Ino) (namespace.Inode, error) {
	if ino.Snapshot() != t.root.Snapshot() {
		return namespace.Inode{}, fabric.Stale
	}
	header, err := r.unconfined().loadInode(ctx, t.headerIno(), false)
	if err == nil && header.Btime != t.taken {
		err = fabric.Stale
	}
	if gone := fabric.CodeOf(err) == fabric.Stale; (gone || err == nil) && t.removed.Load() != gone {
		t.removed.Store(gone)
	}
	return header, err
}

// held reports whether the snapshot may be used without asking the hub.
func (t *snapshotTree) held() bool {
	t.s.mu.Lock()
	defer t.s.mu.Unlock()
	n := t.s.meta.inodes[t.headerIno()]
	return t.s.meta.readable(n) && n.state.Btime == t.taken
}

// catalogued reports whether t, which may be nil, is read from its catalogue.
func (t *snapshotTree) catalogued() bool { return t != nil && t.catalogue.Load() != nil }

func (t *snapshotTree) findRoot(ctx context.Context, r resolver) (fabric.Ino, error) {
	_, err := t.header(ctx, r, t.root)
	if fabric.CodeOf(err) == fabric.Stale {
		return 0, &fabric.Error{Op: "open portal", Code: fabric.NotExist, Err: errors.New("its snapshot has been removed")}
	}
	return t.root, err
}

// cataloguedInode is an inode as a catalogue has it. Entry is nil if the catalogue is not available.
type cataloguedInode struct {
	*catalogue.Entry
	in *openCatalogue
}

// find checks that the snapshot may be used, and looks an inode up in the catalogue.
func (t *snapshotTree) find(ctx context.Context, r resolver, ino fabric.Ino) (found cataloguedInode, err error) {
	header, err := t.header(ctx, r, ino)
	if err != nil {
		return found, err
	}
	c := t.open(ctx, &header)
	if c == nil {
		return found, nil
	}
	e, err := c.Inode(ctx, ino)
	switch {
	case t.failed(err):
		return found, nil
	case e == nil:
		return found, fabric.Stale
	}
	t.remember(ctx, c, e, false)
	return cataloguedInode{e, c}, nil
}

func cataloguedAttr(e *catalogue.Entry) fabric.Attr {
	a := e.Inode.Attr
	a.Fresh = snapshotFresh
	return a
}

func (t *snapshotTree) stat(ctx context.Context, r resolver, ino fabric.Ino) (fabric.Attr, error) {
	n, err := t.find(ctx, r, ino)
	if err != nil {
		return fabric.Attr{}, err
	}
	if n.Entry != nil {
		return cataloguedAttr(n.Entry), nil
	}
	return r.unconfined().stat(ctx, ino)
}

func (t *snapshotTree) loadInode(ctx context.Context, r resolver, ino fabric.Ino) (namespace.Inode, error) {
	n, err := t.find(ctx, r, ino)
	if err != nil {
		return namespace.Inode{}, err
	}
	if n.Entry != nil {
		if st, err := n.in.Load(ctx, n.Entry); !t.failed(err) {
			st.Fresh = snapshotFresh
			return st, nil
		}
	}
	return r.unconfined().loadInode(ctx, ino, false)
}

func (t *snapshotTree) lookup(ctx context.Context, r resolver, dir fabric.Ino, name string, want int) (fabric.Attr, error) {
	n, err := t.find(ctx, r, dir)
	if err != nil {
		return fabric.Attr{}, err
	}
	if n.Entry != nil {
		switch e, err := n.in.Lookup(ctx, n.Entry, name); {
		case t.failed(err):
		case n.Inode.Type != fabric.TypeDir:
			return fabric.Attr{}, fabric.NotDir
		case e == nil:
			return fabric.Attr{}, fabric.NotExist
		default:
			t.remember(ctx, n.in, e, true)
			return cataloguedAttr(e), nil
		}
	}
	return r.unconfined().lookup(ctx, dir, name, want)
}

// eachEntry lists a directory. Like a listing from the hub, it checks its right again after each Config.Page entries.
func (t *snapshotTree) eachEntry(ctx context.Context, r resolver, dir fabric.Ino, from fabric.Pos, yield func(*fabric.Entry) bool) error {
	var entry fabric.Entry
	for {
		n, err := t.find(ctx, r, dir)
		if err != nil {
			return err
		}
		if n.Entry == nil {
			break
		}
		count, wanted := 0, true
		err = n.in.List(ctx, n.Entry, from, func(e *catalogue.Entry) bool {
			entry = fabric.Entry{Name: e.Name, Cookie: e.Cookie, Attr: cataloguedAttr(e)}
			count++
			wanted = yield(&entry)
			return wanted && count < t.s.cfg.Page
		})
		if count > 0 {
			from.After, from.At = entry.Cookie, entry.Name+"\x00"
		}
		if t.failed(err) {
			break
		}
		if !wanted || count < t.s.cfg.Page {
			return nil
		}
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
	} else if _, err := r.snapshot.header(ctx, r, h.ino); err != nil {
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
