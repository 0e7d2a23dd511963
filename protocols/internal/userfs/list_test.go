package userfs

import (
	"context"
	"fmt"
	"iter"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/access/login"
	"github.com/spokefs/spokefs/fabric/memfs"
)

const roundTrip = 60 * time.Millisecond

// The distant types take a round trip for what a listing does not bring: extended attributes and the targets of links.
type (
	distantPortals struct{ fabric.Portals }
	distantPortal  struct{ fabric.Portal }
	distantFS      struct{ fabric.FS }
)

func (d distantPortals) Portal(name string) (fabric.Portal, error) {
	p, err := d.Portals.Portal(name)
	return distantPortal{p}, err
}

func (d distantPortal) As(who fabric.Cred) fabric.FS { return distantFS{d.Portal.As(who)} }

func (d distantFS) Xattr(ctx context.Context, ino fabric.Ino, name string, p []byte) (int, error) {
	time.Sleep(roundTrip)
	return d.FS.Xattr(ctx, ino, name, p)
}

func (d distantFS) ReadLink(ctx context.Context, ino fabric.Ino) (string, error) {
	time.Sleep(roundTrip)
	return d.FS.ReadLink(ctx, ino)
}

func TestAListingTakesFewRoundTrips(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, store := t.Context(), memfs.New(0o777, nil)
		store.Show("main", fabric.RootIno, fabric.Policy{})
		fs := NewTree(distantPortals{store}, "http", nil).As(&login.User{UID: 1})
		for i := range 125 {
			_, _, err := fs.Put(ctx, fmt.Sprint("main/file-", i), strings.NewReader("x"), fabric.Cond{})
			must(t, err)
			must(t, link(fs, fmt.Sprint("main/link-", i), fmt.Sprint("file-", i)))
		}
		must(t, fs.SetXattr(ctx, "main/file-0", PropertiesXattr, []byte("value")))

		began := time.Now()
		entries, err := fs.ListFollowing(ctx, "main")
		must(t, err)
		values, err := fs.Xattrs(ctx, "main", entries, PropertiesXattr)
		must(t, err)
		if trips := time.Since(began) / roundTrip; trips > 8 || len(entries) != 250 {
			t.Fatalf("%d entries took %d round trips", len(entries), trips)
		}
		if string(values[0]) != "value" || values[1] != nil || string(values[125]) != "value" {
			t.Errorf("the attributes are %q, %q and %q", values[0], values[1], values[125])
		}
	})
}

// The held types show every regular file as held.
type (
	heldPortals struct{ fabric.Portals }
	heldPortal  struct{ fabric.Portal }
	heldFS      struct{ fabric.FS }
)

func (h heldPortals) Portal(name string) (fabric.Portal, error) {
	p, err := h.Portals.Portal(name)
	return heldPortal{p}, err
}

func (h heldPortal) As(who fabric.Cred) fabric.FS { return heldFS{h.Portal.As(who)} }

func (h heldFS) Stat(ctx context.Context, ino fabric.Ino) (fabric.Attr, error) {
	a, err := h.FS.Stat(ctx, ino)
	if a.Type == fabric.TypeFile {
		return fabric.Attr{}, fabric.Held
	}
	return a, err
}

func (h heldFS) ReadDir(ctx context.Context, dir fabric.Ino, from fabric.Pos) iter.Seq2[fabric.Entry, error] {
	return func(yield func(fabric.Entry, error) bool) {
		for e, err := range h.FS.ReadDir(ctx, dir, from) {
			e.Attr = fabric.Attr{Ino: e.Attr.Ino}
			if !yield(e, err) {
				return
			}
		}
	}
}

func TestAHeldFileIsListedOnlyByName(t *testing.T) {
	store := memfs.New(0o777, nil)
	store.Show("main", fabric.RootIno, fabric.Policy{})
	user := &login.User{UID: 1}
	_, _, err := NewTree(store, "ftp", nil).As(user).Put(t.Context(), "main/f", strings.NewReader("x"), fabric.Cond{})
	must(t, err)
	fs := NewTree(heldPortals{store}, "ftp", nil).As(user)
	if all, err := fs.ListNames(t.Context(), "main"); err != nil || len(all) != 1 || all[0].Base != "f" {
		t.Errorf("names: %v, error %v", all, err)
	}
	if all, err := fs.ListFollowing(t.Context(), "main"); fabric.CodeOf(err) != fabric.Held {
		t.Errorf("with sizes: %v, error %v", all, err)
	}
}
