package userfs

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/memfs"
	"github.com/spokefs/spokefs/internal/access/login"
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
