package wire

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// keepUploading offers a gate a pack every 10 ms for a while. It returns the most Puts that were at the store at once in the
// second half of that time.
func keepUploading(t *testing.T, g *uploadGate, length time.Duration, store func()) int64 {
	const pack = 16 << 20
	var puts sync.WaitGroup
	var atStore, most atomic.Int64
	for began := time.Now(); time.Since(began) < length; time.Sleep(10 * time.Millisecond) {
		if time.Since(began) > length/2 {
			most.Store(max(most.Load(), atStore.Load()))
		}
		if g.hasBacklog(0) {
			continue
		}
		puts.Go(func() {
			sent, leave, _ := g.enter(t.Context(), pack, pack)
			sent()
			atStore.Add(1)
			store()
			atStore.Add(-1)
			leave(true)
		})
	}
	puts.Wait()
	return most.Load()
}

func TestUploadsMakeOnlyAShortQueueAtASaturatedStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		workers := make(chan struct{}, 4)
		most := keepUploading(t, &uploadGate{conns: func() int { return 1 }}, time.Minute, func() {
			workers <- struct{}{}
			time.Sleep(200 * time.Millisecond)
			<-workers
		})
		if most < 5 || most > 12 {
			t.Errorf("%d Puts were at a store that takes 4 at once", most)
		}
	})
}

func TestUploadsFollowAStoreThatBecomesSlower(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := &uploadGate{conns: func() int { return 1 }}
		for _, took := range []time.Duration{20 * time.Millisecond, 400 * time.Millisecond, 2 * time.Second} {
			needed := int64(took / (10 * time.Millisecond))
			if most := keepUploading(t, g, 60*took, func() { time.Sleep(took) }); most < needed-1 {
				t.Errorf("with %v for each Put, %d were in flight; the writer needs %d", took, most, needed)
			}
		}
	})
}
