package dirsource

import (
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/storage"
)

func TestAFrozenFileSystemHoldsABoundedNumberOfCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, thaw := NewRoot("/", nil), make(chan struct{})
		var stuck, overdue atomic.Int32
		fails := func(kind *atomic.Int32, after time.Duration) {
			began := time.Now()
			err := r.bounded(t.Context(), kind, func(func()) error {
				stuck.Add(1)
				<-thaw
				return nil
			})
			if !errors.Is(err, storage.ErrUnavailable) || time.Since(began) != after {
				t.Errorf("after %v: %v", time.Since(began), err)
			}
		}
		fails(&overdue, patience)
		fails(&overdue, 0)
		for range 2 * maxCalls {
			fails(nil, patience)
		}
		if stuck.Load() != maxCalls {
			t.Errorf("%d calls are stuck", stuck.Load())
		}
		close(thaw)
		synctest.Wait()
		err := r.bounded(t.Context(), &overdue, func(progress func()) error {
			for range 10 {
				time.Sleep(patience / 2)
				progress()
			}
			return nil
		})
		if err != nil {
			t.Errorf("a slow call after the thaw: %v", err)
		}
	})
}
