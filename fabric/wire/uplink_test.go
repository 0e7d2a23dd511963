package wire

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestWhenTheLinkIsTheLimit(t *testing.T) {
	const batch, ms = 16 << 20, time.Millisecond
	synctest.Test(t, func(t *testing.T) {
		g := &uploadGate{conns: func() int { return 1 }}
		if !g.use.isLimit() {
			t.Error("a link that has not been used is not the limit")
		}
		for _, c := range []struct { // one after another, so that each has to outweigh the last
			name              string
			seal, send, store time.Duration // of each batch
			want              bool
		}{
			{"slow CPU", 200 * ms, 20 * ms, 20 * ms, false},
			{"slow link and slower writer", 2000 * ms, 500 * ms, 20 * ms, true},
			{"slow bucket", 50 * ms, 20 * ms, 2000 * ms, false},
			{"fast link and faster CPU", 5 * ms, 20 * ms, 20 * ms, true},
		} {
			var puts sync.WaitGroup
			for range 32 {
				time.Sleep(c.seal)
				puts.Go(func() {
					sent, leave, _ := g.enter(t.Context(), batch)
					time.Sleep(c.send)
					sent()
					time.Sleep(c.store)
					leave()
				})
			}
			if puts.Wait(); g.use.isLimit() != c.want {
				t.Errorf("%s: the link is the limit: %v, after %+v", c.name, !c.want, g.use)
			}
		}
	})
}
