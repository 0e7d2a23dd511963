package content

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/internal/base/budget"
	"github.com/spokefs/spokefs/storage"
)

func TestUploadsShareTheirMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size = 4 << 20
		share := budget.NewShare(size)
		var flying atomic.Int64
		var wg sync.WaitGroup
		for range 6 {
			f := newTestFile(t)
			f.store.cfg.Sending, f.store.cfg.UploadBatch = share, 3<<20
			f.store.reserveInUse.Store(true)
			f.write(0, 7<<20)
			wg.Go(func() {
				base, err := f.store.Upload(t.Context(), &f.Version, func(_ context.Context, _ []storage.Blob, about About) error {
					if n := flying.Add(int64(about.Bytes)); n > size {
						t.Errorf("%d bytes are in flight", n)
					}
					time.Sleep(time.Millisecond)
					flying.Add(-int64(about.Bytes))
					return nil
				})
				if err != nil || base.Size != f.Size {
					t.Errorf("%d bytes were uploaded: %v", base.Size, err)
				}
			})
		}
		if wg.Wait(); !share.TryTake(size) {
			t.Error("memory was not given back")
		}
	})
}

func TestAnUploadGoesOnWhileAnotherNamespaceHoldsAllMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newTestFile(t)
		f.store.cfg.Sending, f.store.cfg.UploadBatch = budget.NewShare(8<<20), 4<<20
		f.store.cfg.Sending.TryTake(8 << 20)
		f.write(0, 7<<20)
		f.publish()
		if f.check(); f.store.reserveInUse.Load() {
			t.Error("the reserve was not given back")
		}
	})
}
