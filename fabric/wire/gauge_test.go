package wire

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

// Each round moves what the link or the connections allow, whichever is less.
func TestConnectionsFollowTheLink(t *testing.T) {
	for _, c := range []struct {
		bits        float64
		rtt         time.Duration
		window      int32
		least, most int
	}{
		{200e6, 40 * time.Millisecond, 4 << 20, 1, 1},
		{1e9, 150 * time.Millisecond, 4 << 20, 5, 10},
		{100e9, 100 * time.Millisecond, 64 << 20, 25, 51},
		{25e9, 100 * time.Microsecond, 4 << 20, 7, 13},
	} {
		var g linkGauge
		now, conns := time.Unix(1e9, 0), 1
		for range 20 {
			g.noteCall(now, 3*c.rtt)
			g.noteCall(now, c.rtt)
			rtt, up, _ := g.estimate(now)
			conns = connsFor(up.Rate, rtt, c.window, 256)
			rate := min(c.bits/8, float64(conns)*min(float64(c.window)/c.rtt.Seconds(), connRate))
			for range 500 {
				g.noteBytes(now, int(rate/1000), 0)
				now = now.Add(time.Millisecond)
			}
		}
		if conns < c.least || conns > c.most {
			t.Errorf("%+v: %d connections", c, conns)
		}
		if _, up, _ := g.estimate(now.Add(time.Minute)); connsFor(up.Rate, c.rtt, c.window, 256) != 1 {
			t.Errorf("%+v: after a quiet minute the rate is %g", c, up.Rate)
		}
	}
}

func TestOnlyARecentBurstThatFillsAConnectionOpensMany(t *testing.T) {
	const rtt, window = 100 * time.Millisecond, 4 << 20
	for _, c := range []struct {
		burst int
		after time.Duration
		lanes int
	}{{window, 0, 2}, {2 * window, 0, 33}, {2 * window, time.Second, 3}} {
		var g linkGauge
		now := time.Unix(1e9, 0)
		g.noteCall(now, rtt)
		g.noteBytes(now, 0, c.burst+1)
		_, _, down := g.estimate(now.Add(c.after))
		if got := lanesFor(down, rtt, window, 63); got != c.lanes {
			t.Errorf("%+v: %d connections", c, got)
		}
	}
}

func TestBuffersThatFillAtOnceOpenNoMoreConnectionsThanInTurn(t *testing.T) {
	const rtt, window = 100 * time.Millisecond, 256 << 10
	lanes := func(apart time.Duration) (up int) {
		synctest.Test(t, func(*testing.T) {
			c := &Client{cfg: Config{SocketWindow: window, MaxContentConns: 64}}
			c.gauge.noteCall(time.Now(), rtt)
			c.gauge.noteBytes(time.Now(), window, 0)
			time.Sleep(apart)
			c.gauge.noteBytes(time.Now(), window, 0)
			up, _ = c.linkConns()
		})
		return up
	}
	if atOnce, inTurn := lanes(0), lanes(20*time.Millisecond); atOnce != inTurn {
		t.Errorf("%d connections, against %d", atOnce, inTurn)
	}
}

func TestUploadGate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := &uploadGate{conns: func() int { return 1 }}
		type turn struct {
			n     int
			sent  func()
			leave func(bool)
		}
		turns := make(chan turn, 8)
		second, cancel := context.WithCancel(t.Context())
		for n := range firstPlaces + 2 {
			ctx := t.Context()
			if n == 1 {
				ctx = second
			}
			go func() {
				if sent, leave, err := g.enter(ctx, 16<<20, 16<<20); err == nil {
					turns <- turn{n, sent, leave}
				}
			}()
			synctest.Wait()
		}
		cancel()
		next := func(want int) turn {
			synctest.Wait()
			if len(turns) != 1 {
				t.Fatalf("%d Puts were admitted in place of number %d", len(turns), want)
			}
			got := <-turns
			if got.n != want {
				t.Fatalf("Put %d was admitted before %d", got.n, want)
			}
			return got
		}
		first := next(0)
		synctest.Wait()
		first.sent()
		for n := 2; n <= firstPlaces; n++ {
			next(n).sent()
		}
		if synctest.Wait(); len(turns) > 0 {
			t.Fatal("a Put was admitted while all places wait for the hub")
		}
		first.leave(true)
		next(firstPlaces + 1)
	})
}
