package hub_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/internal/testenv"
	"github.com/spokefs/spokefs/storage"
)

// noiseSource has objects of one size, in which each MiB is noise of its own.
type noiseSource struct {
	count int
	size  int64
}

func (s noiseSource) List(_ context.Context, _, after string) (page []storage.SourceObject, more bool, _ error) {
	for i := 0; i < s.count && after == ""; i++ {
		page = append(page, storage.SourceObject{Key: fmt.Sprintf("%04d", i), ETag: "1", Size: s.size})
	}
	return page, false, nil
}

func (noiseSource) Get(_ context.Context, key, _ string, off int64, p []byte) error {
	for ; len(p) > 0; off += 1 << 20 {
		var seed [32]byte
		copy(seed[:], fmt.Sprint(key, " ", off))
		n, _ := rand.NewChaCha8(seed).Read(p[:min(len(p), 1<<20)])
		p = p[n:]
	}
	return nil
}

func TestAMigrationOverlapsItsRequests(t *testing.T) {
	testenv.Long(t)
	const roundTrip = time.Minute // far longer than the hub's own pauses
	for _, c := range []struct {
		source noiseSource
		most   int // one request at a time would take 25 and 130
	}{{noiseSource{1, 128 << 20}, 7}, {noiseSource{128, 100_000}, 10}} {
		synctest.Test(t, func(t *testing.T) {
			h, began := local.NewHub(t), time.Now()
			h.Bucket.Cloud.Latency = roundTrip
			h.ImportFrom(c.source)
			if err := h.Engine().StartImport(t.Context(), namespace.ImportSpec{Bucket: "b", Migrate: true}); err != nil {
				t.Fatal(err)
			}
			job := h.Engine().Imports()[0]
			for ; job.Active() && job.Error == ""; job = h.Engine().Imports()[0] {
				time.Sleep(time.Second)
			}
			trips := int(time.Since(began) / roundTrip)
			t.Logf("%+v: %d round trips", c.source, trips)
			if trips > c.most || int(job.Migrated) != c.source.count {
				t.Errorf("want at most %d round trips, and all objects: %+v", c.most, job)
			}
			h.Bucket.Cloud = local.Cloud{}
			checkFirstObject(t, h, c.source)
		})
	}
}

func checkFirstObject(t *testing.T, h *local.Hub, source noiseSource) {
	ctx, fs := t.Context(), h.Default("reader").Portal("main").As(fabric.Root())
	got, want := make([]byte, source.size), make([]byte, source.size)
	source.Get(ctx, "0000", "", 0, want)
	a, err := fs.Lookup(ctx, fabric.RootIno, "0000")
	if err != nil {
		t.Fatal(err)
	}
	f, err := fs.Open(ctx, a.Ino, fabric.OpenRead)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close(ctx)
	for off := 0; off < len(got) && err == nil; off += 1 << 20 {
		_, err = f.ReadAt(ctx, got[off:min(off+1<<20, len(got))], int64(off))
	}
	if err != nil || string(got) != string(want) {
		t.Errorf("the migrated file differs from its object: %v", err)
	}
}
