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

// farPortal takes a round trip to get the extended attributes of an inode for the first time.
type farPortal struct {
	fabric.Portal
	fetched *sync.Map
}

type farFS struct {
	fabric.FS
	fetched *sync.Map
}

func (p farPortal) As(who fabric.Cred) fabric.FS { return farFS{p.Portal.As(who), p.fetched} }

func (f farFS) ListXattr(ctx context.Context, ino fabric.Ino) ([]string, error) {
	if _, cached := f.fetched.Load(ino); !cached {
		time.Sleep(roundTrip)
		f.fetched.Store(ino, true)
	}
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
		var listed []fabric.Ino
		for e, err := range fs.ReadDir(ctx, fs.Root(), fabric.Pos{}) {
			if err != nil {
				t.Fatal(err)
			}
			listed = append(listed, e.Attr.Ino)
		}
		began := time.Now()
		for _, ino := range listed {
			if _, err := fs.ListXattr(ctx, ino); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
		}
		if trips := int(time.Since(began) / roundTrip); len(listed) != files || trips != files/batchSize {
			t.Errorf("%d entries took %d round trips", len(listed), trips)
		}
	})
}
