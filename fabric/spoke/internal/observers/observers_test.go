package observers

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/fabric"
)

// kernel counts its invalidations. A stuck one never finishes them.
type kernel struct {
	fabric.Observer
	stuck bool
	calls int
}

func (k *kernel) Invalidate(ctx context.Context, _ []fabric.Key) error { return k.InvalidateAll(ctx) }

func (k *kernel) InvalidateAll(ctx context.Context) error {
	if k.calls++; k.stuck {
		<-ctx.Done()
	}
	return ctx.Err()
}

func TestAChangeReachesAllObserversButItsMaker(t *testing.T) {
	var set Set
	var maker, other, gone kernel
	id, _ := set.Add(&maker)
	set.Add(&other)
	_, remove := set.Add(&gone)
	remove()
	if set.InvalidatePages(t.Context(), 2, 0, 1, id); maker.calls != 0 || other.calls != 1 || gone.calls != 0 {
		t.Errorf("invalidations: %d of the maker, %d of another, %d of one that has left", maker.calls, other.calls, gone.calls)
	}
}

func TestStuckKernelsCostOneTimeoutTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		set := Set{Log: slog.New(slog.DiscardHandler)}
		var healthy kernel
		set.Add(&kernel{stuck: true})
		set.Add(&kernel{stuck: true})
		set.Add(&healthy)
		began := time.Now()
		if set.InvalidateAll(t.Context()); time.Since(began) != observerTimeout || healthy.calls != 1 {
			t.Errorf("took %v, with %d invalidations of the healthy kernel", time.Since(began), healthy.calls)
		}
	})
}

func TestAKernelIsStuckUntilAnInvalidationEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		set := Set{Log: slog.New(slog.DiscardHandler)}
		k := &kernel{stuck: true}
		set.Add(k)
		for range 4 {
			set.Invalidate(t.Context(), nil, 0)
		}
		if got := set.Stuck(); len(got) != 1 || got[0].Stalled != 4*observerTimeout {
			t.Errorf("after four timeouts: %+v", got)
		}
		k.stuck = false
		set.Invalidate(t.Context(), nil, 0)
		if got := set.Stuck(); got != nil {
			t.Errorf("after an answer: %+v", got)
		}
	})
}
