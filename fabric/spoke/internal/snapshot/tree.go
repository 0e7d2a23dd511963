// Package snapshot reads the directory in a snapshot that a portal shows. Nothing in it changes, so it is read from its catalogue,
// without a right for each inode. Whenever there is no catalogue or it cannot be read, a call goes the ordinary way.
//
// The package also decides what is left of the access to a snapshot, in such a portal (narrow.go) and through a SnapshotDir (Guard).
//
// The invariant: each call first checks that the snapshot still exists, by R on its header. See "Snapshot portals" in
// docs/internals/coherence.md.
package snapshot

import (
	"cmp"
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/internal/catalogue"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// Live is the ordinary way to names and attributes, with the policy of one request.
type Live interface {
	Stat(ctx context.Context, ino fabric.Ino) (fabric.Attr, error)
	LoadInode(ctx context.Context, ino fabric.Ino, wait bool) (namespace.Inode, error)
	Lookup(ctx context.Context, dir fabric.Ino, name string, want int) (fabric.Attr, error)
	EachEntry(ctx context.Context, dir fabric.Ino, from fabric.Pos, yield func(*fabric.Entry) bool) error
	MayBeStale() bool
}

// fresh is Attr.Fresh of what comes from a catalogue.
const fresh = 24 * time.Hour

// Tree is the directory in a snapshot that a portal shows. It is safe for concurrent use.
type Tree struct {
	Root  fabric.Ino
	set   *Trees
	taken fabric.Time
	path  string // of Root, for display

	catalogue atomic.Pointer[openCatalogue] // nil until a call has used it
	sizes     atomic.Pointer[fileSizes]     // nil until a mount has asked
	// damagedUntil keeps calls from a catalogue that was found damaged, since each attempt would wait for a repair.
	damagedUntil atomic.Int64
	removed      atomic.Bool
}

// Removed returns what the hub last said of the snapshot. A restore may bring it back.
func (t *Tree) Removed() bool { return t.removed.Load() }

func (t *Tree) headerIno() fabric.Ino { return namespace.SnapshotHeader(t.Root.Snapshot()) }

// Header returns the snapshot's header. It fails with Stale if the snapshot is gone, or if ino is not in it. An NFS client
// may have such a handle from when the portal showed another tree.
func (t *Tree) Header(ctx context.Context, r Live, ino fabric.Ino) (namespace.Inode, error) {
	if ino.Snapshot() != t.Root.Snapshot() {
		return namespace.Inode{}, fabric.Stale
	}
	t.set.withdrawals.follow() // first, so that the two round trips overlap
	header, err := r.LoadInode(ctx, t.headerIno(), false)
	if err == nil && header.Btime != t.taken {
		err = fabric.Stale
	}
	if gone := fabric.CodeOf(err) == fabric.Stale; (gone || err == nil) && t.removed.Load() != gone {
		t.removed.Store(gone)
	}
	if err == nil {
		err = t.set.withdrawals.await(ctx, r.MayBeStale())
	}
	return header, err
}

// Held reports whether the snapshot may be used without asking the hub.
func (t *Tree) Held() bool {
	header, ok := t.set.Meta.Published(t.headerIno())
	return ok && header.Btime == t.taken
}

// Catalogued reports whether t, which may be nil, is read from its catalogue.
func (t *Tree) Catalogued() bool { return t != nil && t.catalogue.Load() != nil }

// FindRoot returns Root, or NotExist if the snapshot has been removed.
func (t *Tree) FindRoot(ctx context.Context, r Live) (fabric.Ino, error) {
	_, err := t.Header(ctx, r, t.Root)
	if fabric.CodeOf(err) == fabric.Stale {
		return 0, &fabric.Error{Op: "open portal", Code: fabric.NotExist, Err: errors.New("its snapshot has been removed")}
	}
	return t.Root, err
}

// cataloguedInode is an inode as a catalogue has it. Entry is nil if the catalogue is not available.
type cataloguedInode struct {
	*catalogue.Entry
	in *openCatalogue
}

// find checks that the snapshot may be used, and looks an inode up in the catalogue.
func (t *Tree) find(ctx context.Context, r Live, ino fabric.Ino) (found cataloguedInode, err error) {
	header, err := t.Header(ctx, r, ino)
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
	a.Fresh = fresh
	return a
}

// Stat is Live.Stat within the tree.
func (t *Tree) Stat(ctx context.Context, r Live, ino fabric.Ino) (fabric.Attr, error) {
	a, err := t.stat(ctx, r, ino)
	if err == nil {
		err = t.narrow(ctx, r, &a)
	}
	return a, err
}

func (t *Tree) stat(ctx context.Context, r Live, ino fabric.Ino) (fabric.Attr, error) {
	n, err := t.find(ctx, r, ino)
	if err != nil {
		return fabric.Attr{}, err
	}
	if n.Entry != nil {
		return cataloguedAttr(n.Entry), nil
	}
	return r.Stat(ctx, ino)
}

// LoadInode is Live.LoadInode within the tree.
func (t *Tree) LoadInode(ctx context.Context, r Live, ino fabric.Ino) (namespace.Inode, error) {
	st, err := t.loadInode(ctx, r, ino)
	if err == nil {
		err = t.narrow(ctx, r, &st.Attr)
	}
	return st, err
}

func (t *Tree) loadInode(ctx context.Context, r Live, ino fabric.Ino) (namespace.Inode, error) {
	n, err := t.find(ctx, r, ino)
	if err != nil {
		return namespace.Inode{}, err
	}
	if n.Entry != nil {
		if st, err := n.in.Load(ctx, n.Entry); !t.failed(err) {
			st.Fresh = fresh
			return st, nil
		}
	}
	return r.LoadInode(ctx, ino, false)
}

// Lookup is Live.Lookup within the tree.
func (t *Tree) Lookup(ctx context.Context, r Live, dir fabric.Ino, name string, want int) (fabric.Attr, error) {
	a, err := t.lookup(ctx, r, dir, name, want)
	if err == nil {
		err = t.narrow(ctx, r, &a)
	}
	return a, err
}

func (t *Tree) lookup(ctx context.Context, r Live, dir fabric.Ino, name string, want int) (fabric.Attr, error) {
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
	return r.Lookup(ctx, dir, name, want)
}

// EachEntry lists a directory. Like a listing from the hub, it checks its right again after each page of entries.
func (t *Tree) EachEntry(ctx context.Context, r Live, dir fabric.Ino, from fabric.Pos, yield func(*fabric.Entry) bool) error {
	var failure error
	err := t.eachEntry(ctx, r, dir, from, func(e *fabric.Entry) bool {
		failure = t.narrow(ctx, r, &e.Attr)
		return failure == nil && yield(e)
	})
	return cmp.Or(err, failure)
}

func (t *Tree) eachEntry(ctx context.Context, r Live, dir fabric.Ino, from fabric.Pos, yield func(*fabric.Entry) bool) error {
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
			return wanted && count < t.set.Page
		})
		if count > 0 {
			from.After, from.At = entry.Cookie, entry.Name+"\x00"
		}
		if t.failed(err) {
			break
		}
		if !wanted || count < t.set.Page {
			return nil
		}
	}
	return r.EachEntry(ctx, dir, from, yield)
}
