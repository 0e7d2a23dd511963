package spoke_test

import (
	"context"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke"
	"github.com/spokefs/spokefs/storage/disk"
)

func TestASyncDoesNotWaitForTheJournalToBeDeleted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const segments = 8
		var removed atomic.Int64
		stalled, resume := context.WithCancel(t.Context())
		defer resume()
		dir := disk.Faulty(disk.NewMem(), func(op disk.Op, name string) error {
			if op == disk.OpRemove && strings.HasSuffix(name, ".journal") {
				removed.Add(1)
			}
			if op == disk.OpSyncDir && removed.Load() > 0 {
				<-stalled.Done()
			}
			return nil
		})
		h := local.NewHub(t)
		h.Journal.Segment = 100 << 10
		fs := h.On(dir, "east", spoke.Config{}).Portal("main").As(fabric.Root())
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		f := must[fabric.File](t)(fs.Open(ctx, makeFile(t, fs, "large", ""), fabric.OpenWrite))
		for i := range int64(segments) {
			if _, _, err := f.WriteAt(ctx, make([]byte, 64<<10), i<<16); err != nil {
				t.Fatal(err)
			}
		}
		if err := f.Sync(ctx); err != nil {
			t.Fatal(err)
		}
		resume()
		synctest.Wait()
		if n := removed.Load(); n != segments-1 {
			t.Errorf("%d of %d segments were deleted, want all but the last", n, segments)
		}
	})
}

func TestRemovingAFileEndsItsUpload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, ctx := local.NewHub(t), t.Context()
		fs := h.Shaped("far", spoke.Config{UploadBatch: 9 << 17}, local.ParseShape(t, "20ms,8mbit"), 64<<20).Portal("main").As(fabric.Root())
		checkpoint := make([]byte, 16<<20)
		rand.NewChaCha8([32]byte{}).Read(checkpoint)
		f := must[fabric.File](t)(fs.Open(ctx, makeFile(t, fs, "checkpoint", ""), fabric.OpenWrite))
		if _, _, err := f.WriteAt(ctx, checkpoint, 0); err != nil || f.Close(ctx) != nil {
			t.Fatal("the checkpoint was not written:", err)
		}
		time.Sleep(4 * time.Second)
		if _, err := fs.Remove(ctx, fabric.RootIno, "checkpoint", fabric.RemoveFile, fabric.Cond{}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if stored := bucketBytes(t, h); stored == 0 || int(stored) > len(checkpoint)/2 {
			t.Errorf("%d of %d bytes were uploaded, want about a quarter", stored, len(checkpoint))
		}
	})
}
