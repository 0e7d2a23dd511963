package spoke_test

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/cache/journal"
	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke"
)

// Who lists what another site is writing sees what has been written, and the writer goes on without
// asking the hub.
func TestListingLeavesTheWriterAlone(t *testing.T) {
	h := local.NewHub(t)
	a, b := h.Beside("a", spoke.Config{Linger: time.Hour}), h.Beside("b", spoke.Config{})
	ctx := t.Context()
	at := func(s *local.Spoke) fabric.FS { return s.Portal("main").As(fabric.Root()) }
	const files = 20
	var open []fabric.File
	for i := range files {
		n, _, err := at(a).Make(ctx, fabric.RootIno, fmt.Sprint(i), fabric.NodeSpec{Type: fabric.TypeFile, Mode: 0o666})
		if err != nil {
			t.Fatal(err)
		}
		open = append(open, must[fabric.File](t)(at(a).Open(ctx, n.Ino, fabric.OpenRead|fabric.OpenWrite)))
	}
	for round := range int64(3) {
		before := h.Status().Counts.Granted
		for _, f := range open {
			if _, _, err := f.Append(ctx, []byte("12345")); err != nil {
				t.Fatal(err)
			}
		}
		if n := h.Status().Counts.Granted - before; n != 0 {
			t.Errorf("round %d: the writer asked for %d rights", round, n)
		}
		seen := 0
		for e, err := range at(b).ReadDir(ctx, fabric.RootIno, fabric.Pos{}) {
			if err != nil {
				t.Fatal(err)
			}
			if e.Attr.Type != fabric.TypeFile {
				continue
			}
			if seen++; e.Attr.Size != 5*(round+1) {
				t.Errorf("round %d: %s has %d bytes", round, e.Name, e.Attr.Size)
			}
		}
		if seen != files {
			t.Error("listed", seen)
		}
	}
	for _, f := range open {
		if err := f.Close(ctx); err != nil {
			t.Error(err)
		}
	}
}

// A read that waits for the published part of a file finds the rest, though that has left the journal meanwhile.
func TestReadOverAPublish(t *testing.T) {
	twoSites(t, fabric.Policy{}, func(t *testing.T, h *local.Hub, a, b *farSite) {
		base := make([]byte, 1<<20)
		rand.NewChaCha8([32]byte{}).Read(base)
		b.sync(b.add("f", string(base)))
		a.sync(a.add("f", "1")) // brings the end of the file here, and no more
		f, err := a.fs().Open(t.Context(), a.add("f", "2"), fabric.OpenRead)
		a.must(err)
		defer f.Close(t.Context())
		h.Bucket.Slow.Store(true)
		var read sync.WaitGroup
		read.Go(func() {
			got := make([]byte, len(base)+2)
			if _, err := f.ReadAt(t.Context(), got, 0); err != nil || string(got) != string(base)+"12" {
				t.Error("the read gave other bytes, or", err)
			}
		})
		synctest.Wait()
		h.Bucket.Slow.Store(false)
		for range (journal.Config{}).WithDefaults().Segment >> 20 {
			a.add("filler", string(base))
		}
		a.must(a.FlushAll(t.Context()))
		read.Wait()
	})
}
