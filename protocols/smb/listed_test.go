package smb

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/memfs"
)

const roundTrip = 50 * time.Millisecond

// farPortal takes a round trip for the first lookup of a name, and for the first extended attributes of an inode.
type farPortal struct {
	fabric.Portal
	fetched *sync.Map
}

type farFS struct {
	fabric.FS
	fetched *sync.Map
}

func (p farPortal) As(who fabric.Cred) fabric.FS { return farFS{p.Portal.As(who), p.fetched} }

func (f farFS) fetch(what any) {
	if _, cached := f.fetched.Load(what); !cached {
		time.Sleep(roundTrip)
		f.fetched.Store(what, true)
	}
}

func (f farFS) Lookup(ctx context.Context, dir fabric.Ino, name string) (fabric.Attr, error) {
	f.fetch(name)
	return f.FS.Lookup(ctx, dir, name)
}

func (f farFS) ListXattr(ctx context.Context, ino fabric.Ino) ([]string, error) {
	f.fetch(ino)
	return f.FS.ListXattr(ctx, ino)
}

func TestAColdListingTakesFewRoundTrips(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const files = 10 * batchSize
		far := farPortal{memfs.New(0o777, time.Now).Show("data", fabric.RootIno, fabric.Policy{}), &sync.Map{}}
		fs, ctx := newSharedPortal(far, nil).As(fabric.Root()), t.Context()
		for i := range files {
			if _, _, err := fs.Make(ctx, fs.Root(), fmt.Sprint(i), fabric.NodeSpec{Type: fabric.TypeFile}); err != nil {
				t.Fatal(err)
			}
		}
		var listed []string
		for e, err := range fs.ReadDir(ctx, fs.Root(), fabric.Pos{}) {
			if err != nil {
				t.Fatal(err)
			}
			listed = append(listed, e.Name)
		}
		began := time.Now()
		for _, name := range listed {
			a, err := fs.Lookup(ctx, fs.Root(), name)
			if err == nil {
				_, err = fs.ListXattr(ctx, a.Ino)
			}
			if err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
		}
		defer time.Sleep(fabric.Stuck) // until the last fetches have ended
		if trips := int(time.Since(began) / roundTrip); len(listed) != files || trips > 4*files/batchSize {
			t.Errorf("%d entries took %d round trips", len(listed), trips)
		}
	})
}
