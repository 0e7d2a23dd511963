package throttle

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestAGateFindsWhatTheStoreTakes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const capacity, seconds = 20, 30
		var g Gate
		var running, served, refused atomic.Int64
		store := func(ctx context.Context) error {
			defer running.Add(-1)
			tooMany := running.Add(1) > capacity
			time.Sleep(100 * time.Millisecond)
			if tooMany {
				refused.Add(1)
				Refused(ctx)
				return errors.New("slow down")
			}
			served.Add(1)
			return nil
		}
		ctx, cancel := context.WithTimeout(t.Context(), seconds*time.Second)
		defer cancel()
		var wg sync.WaitGroup
		for range 200 {
			wg.Go(func() {
				for ctx.Err() == nil {
					g.Do(ctx, 1, store)
				}
			})
		}
		time.Sleep(seconds * time.Second / 2)
		began := time.Now()
		if g.Do(ctx, 0, store); time.Since(began) > 400*time.Millisecond {
			t.Errorf("an urgent request took %v", time.Since(began))
		}
		wg.Wait()
		if most := int64(capacity * 10 * seconds); served.Load() < most*6/10 || refused.Load() > served.Load()/5 {
			t.Errorf("%d of %d possible requests were served, and %d refused", served.Load(), most, refused.Load())
		}
		if time.Sleep(memory); g.Limited() || g.running != 0 {
			t.Errorf("afterwards the gate is limited: %t, with %d running", g.Limited(), g.running)
		}
	})
}
