package sim

import (
	"math/rand/v2"
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// clock is one machine's: its rate is within one in a thousand of true time, its wall time is anything.
type clock struct {
	start time.Time

	mu     sync.Mutex // guards what follows
	offset fabric.Instant
	rate   float64
	wall   time.Duration
}

func newClock(r *rand.Rand, start time.Time) *clock {
	// Extremes are drawn often: there the margins are thin.
	rate := []float64{0.999, 1.001, 1, 0.999 + 0.002*r.Float64()}[r.IntN(4)]
	return &clock{start: start, offset: fabric.Instant(r.Int64N(1e15)), rate: rate}
}

// Boot is CLOCK_BOOTTIME.
func (c *clock) Boot() fabric.Instant {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.offset + fabric.Instant(float64(time.Since(c.start))*c.rate)
}

// Wall is the wall clock.
func (c *clock) Wall() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return time.Now().Add(c.wall)
}

// skip is what a machine that was paused sees: time has passed.
func (c *clock) skip(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.offset += fabric.Instant(d)
}

// set moves the wall clock.
func (c *clock) set(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.wall = d
}

// jumpWall makes a hub node's wall clock wrong from time to time, until the faults end.
func (w *world) jumpWall(c *clock, r *rand.Rand) {
	defer c.set(0)
	for pause(w.ctx, between(r, time.Second, 15*time.Second)) && w.faulty() {
		most := []time.Duration{0, time.Hour, 365 * 24 * time.Hour}[r.IntN(3)]
		c.set(time.Duration((2*r.Float64() - 1) * float64(most)))
	}
}

// checkTime checks that wrong clocks have not left the namespace's time in the future.
func (w *world) checkTime() {
	measure := func() time.Duration {
		return time.Until(time.Unix(0, int64(namespace.GetClock(&w.hubs.nodes[0].state.kv).Now)))
	}
	if measure() > namespace.ClockTolerance {
		pause(w.ctx, time.Minute) // a leader corrects the time at its next upkeep
	}
	if ahead := measure(); ahead > namespace.ClockTolerance {
		w.fail("the namespace's time is still %v ahead", ahead)
	}
}
