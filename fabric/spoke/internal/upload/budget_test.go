package upload

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/fabric/budget"
)

func TestUploadsShareTheirMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size = 4 << 20
		share := budget.NewShare(size)
		var flying atomic.Int64
		hub := &testHub{put: func(_ context.Context, bytes int) error {
			if n := flying.Add(int64(bytes)); n > size {
				t.Errorf("%d bytes are in flight", n)
			}
			time.Sleep(time.Millisecond)
			flying.Add(-int64(bytes))
			return nil
		}}
		var wg sync.WaitGroup
		for range 6 {
			n := newTestNode(t, hub, 3<<20, share)
			n.budget.reserveInUse.Store(true)
			v := n.newFile(7 << 20)
			wg.Go(func() {
				if base, err := n.Upload(t.Context(), v, Options{}); err != nil || base.Size != v.Size {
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
		var sent atomic.Int64
		n := newTestNode(t, &testHub{put: func(_ context.Context, bytes int) error {
			sent.Add(int64(bytes))
			return nil
		}}, 4<<20, budget.NewShare(8<<20))
		n.Memory.TryTake(8 << 20)
		base, err := n.Upload(t.Context(), n.newFile(7<<20), Options{})
		if err != nil || base.Size != 7<<20 || sent.Load() < base.Size {
			t.Errorf("%d bytes of %d were sent: %v", sent.Load(), base.Size, err)
		}
		if n.budget.reserveInUse.Load() {
			t.Error("the reserve was not given back")
		}
	})
}
