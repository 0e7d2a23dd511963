package upload

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/storage"
)

func TestAFailedSharedPutFailsOnlyTheFileThatIsAtFault(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := func(_ context.Context, blobs []storage.Blob) error {
			time.Sleep(time.Second)
			for _, b := range blobs {
				if string(b.Data) == "bad" {
					return storage.ErrInvalid
				}
			}
			return nil
		}
		var running sync.WaitGroup
		var failed atomic.Int64
		q := newPutQueue(t.Context(), shareConfig{Bytes: 100, Puts: 1, Store: store, Go: running.Go})
		for _, data := range []string{"first", "good", "bad", "good"} {
			blobs := []storage.Blob{{Data: []byte(data)}}
			running.Go(func() {
				if errors.Is(q.put(t.Context(), blobs, func() error { return store(t.Context(), blobs) }), storage.ErrInvalid) {
					failed.Add(1)
				}
			})
			synctest.Wait()
		}
		if running.Wait(); failed.Load() != 1 || q.running != 0 {
			t.Errorf("%d files failed, and %d slots are still taken", failed.Load(), q.running)
		}
	})
}
