package hedge

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/internal/partial"
	"github.com/spokefs/spokefs/internal/retry"
)

func TestAStoreThatIsSlowForAllGetsFewHedges(t *testing.T) {
	var h Hedger
	hedges := 0
	for range 1000 {
		h.earn()
		if h.spend() {
			hedges++
		}
	}
	if hedges != 1000/Cost {
		t.Errorf("%d hedges for 1000 requests", hedges)
	}
}

func TestAGetThatHasHardlyBegunIsHedgedEarly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size, usual = 16 << 20, time.Second
		var h Hedger
		h.note(size, usual)
		h.seesProgress.Store(true)
		for filled, want := range map[int]time.Duration{size / 16: usual / 2, size / 4: 2 * usual} {
			h.usual[sizeClass(size)], h.credit = usual, Cost
			buf, began := make([]byte, size), time.Now()
			progress := partial.Of(partial.Watch(t.Context(), buf, func(int) {}), buf)
			stall := func(ctx context.Context) error {
				progress.Advance(filled)
				<-ctx.Done()
				return ctx.Err()
			}
			won, _ := h.Do(t.Context(), size, progress, stall, func(context.Context) bool { return true })
			if !won || time.Since(began) != want {
				t.Errorf("with %d bytes, the hedge came after %v, want %v", filled, time.Since(began), want)
			}
		}
	})
}

func TestASlowRequestOfTheFirstBurstIsHedged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var h Hedger
		var all sync.WaitGroup
		began := time.Now()
		for i := range Cost {
			took := time.Second
			if i == 0 {
				took = time.Hour
			}
			first := func(ctx context.Context) error {
				retry.Sleep(ctx, took)
				return ctx.Err()
			}
			all.Go(func() {
				h.Do(t.Context(), 1, nil, first, func(ctx context.Context) bool { return retry.Sleep(ctx, time.Second) })
			})
		}
		all.Wait()
		if took := time.Since(began); took != 3*time.Second {
			t.Errorf("the burst took %v", took)
		}
	})
}

func TestALateRequestIsHedgedOnceThereIsCredit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var h Hedger
		h.note(1, time.Second)
		time.AfterFunc(5*time.Second, func() {
			for range Cost {
				h.earn()
			}
		})
		slow := func(ctx context.Context) error {
			retry.Sleep(ctx, time.Hour)
			return ctx.Err()
		}
		began := time.Now()
		won, _ := h.Do(t.Context(), 1, nil, slow, func(context.Context) bool { return true })
		if took := time.Since(began); !won || took < 5*time.Second || took > 5*time.Second+leastDelay {
			t.Errorf("the hedge has won: %t, after %v", won, took)
		}
	})
}

func TestAReadGetsTheBytesOfItsHedge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, got := Hedger{credit: Cost}, make([]byte, 4)
		h.note(len(got), time.Second)
		err := h.Read(t.Context(), got, func(ctx context.Context, p []byte) error {
			if isFirst := &p[0] == &got[0]; isFirst {
				<-ctx.Done()
				copy(p, "lost")
				return ctx.Err()
			}
			copy(p, "good")
			return nil
		})
		if err != nil || string(got) != "good" {
			t.Errorf("%q: %v", got, err)
		}
	})
}
