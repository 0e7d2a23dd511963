package wire

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/storage/transfer/wanlimit"
)

func TestALowUploadRateIsTheLimitFromTheStart(t *testing.T) {
	limiter := wanlimit.New(wanlimit.Limits{}, wanlimit.Usage{}, time.Now)
	w := newWorld(t, Config{Limiter: limiter})
	link := w.connect(t).Blobs().(limitedBlobs)
	w.client.putGatesOf(testNamespace).large.use.count(timedPut, time.Millisecond) // the link itself is fast
	for rate, want := range map[int64]bool{0: false, 10e6: true, 1e9: false} {
		limiter.Set(wanlimit.Limits{Upload: rate})
		if link.LinkIsLimit() != want {
			t.Errorf("with a limit of %d bytes per second, the link is the limit: %v", rate, !want)
		}
	}
}

func TestWhenTheLinkIsTheLimit(t *testing.T) {
	const batch, ms = 16 << 20, time.Millisecond
	synctest.Test(t, func(t *testing.T) {
		g := &uploadGate{conns: func() int { return 1 }}
		if !g.use.isLimit(30*ms, 0, false) || g.use.isLimit(ms/4, 0, false) {
			t.Error("want an unused link to be the limit only if the hub is far")
		}
		for _, c := range []struct { // one after another, so that each has to outweigh the last
			name              string
			seal, send, store time.Duration // of each batch
			cpuFull, want     bool
		}{
			{"slow CPU", 200 * ms, 20 * ms, 20 * ms, false, false},
			{"slow link and slower writer", 2000 * ms, 500 * ms, 20 * ms, false, true},
			{"slow bucket", 50 * ms, 20 * ms, 2000 * ms, false, false},
			{"fast link and faster CPU", 5 * ms, 20 * ms, 20 * ms, false, true},
			{"fast link and a full CPU", 5 * ms, 20 * ms, 20 * ms, true, false},
			{"slow link and a full CPU", 5 * ms, 500 * ms, 20 * ms, true, true},
			{"a full CPU that slows sealing and sending", 400 * ms, 200 * ms, 20 * ms, true, false},
		} {
			var puts sync.WaitGroup
			for range 32 {
				time.Sleep(c.seal)
				puts.Go(func() {
					sent, leave, _ := g.enter(t.Context(), batch, batch)
					time.Sleep(c.send)
					sent()
					time.Sleep(c.store)
					leave(true)
				})
			}
			if puts.Wait(); g.use.isLimit(30*ms, 0, c.cpuFull) != c.want {
				t.Errorf("%s: the link is the limit: %v, after %+v", c.name, !c.want, g.use)
			}
		}
	})
}

func TestOnlyPutsThatWaitForTheirTurnAreABacklog(t *testing.T) {
	const batch = 16 << 20
	synctest.Test(t, func(t *testing.T) {
		g := &uploadGate{conns: func() int { return 1 }}
		for range 10 { // these wait for the bucket
			sent, _, _ := g.enter(t.Context(), batch, batch)
			sent()
		}
		for puts, want := range []bool{false, false, false, true} { // the first is being sent
			if synctest.Wait(); g.hasBacklog(0) != want {
				t.Errorf("with %d Puts that are not sent, there is a backlog: %v", puts, !want)
			}
			go g.enter(t.Context(), batch, batch)
		}
		if synctest.Wait(); !g.hasBacklog(3*batch) || g.hasBacklog(3*batch+1) {
			t.Error("want three Puts to be a backlog only if the link needs no more")
		}
	})
}
