package sim

import (
	"math/rand/v2"
	"time"
)

// faults is what a seed has switched on. Each seed draws some; all of them must leave every checker
// content.
type faults struct {
	// far is the longest way of a message, one way. Nothing may depend on it.
	far time.Duration
	// near is the shortest, where time is measured.
	near time.Duration
	// lost is the share of messages that come only when they are sent again, some 200 ms to 2 s later.
	lost float64
	// late is the share of requests that the hub carries out though who sent them has given up, up to
	// 20 s later. Exactly once must survive, and no lease may grow by it.
	late float64
	// cuts: a link is dead for a while, both ways or one way. A cut longer than a lease costs the session;
	// no acknowledged fsync, and no other site more than one lease.
	cuts bool
	// flaps: a link that dies and comes back every second or so.
	flaps bool
	// crashes: a spoke's process ends and starts again on its disk; power: what was not synced is left to
	// chance. fsync must survive both.
	crashes, power bool
	// bucket: bursts of 503, errors though the object was stored, and slow requests.
	bucket bool
	// leaders: elections, leaders that are cut off and go on believing, hub processes that end.
	leaders bool
	// forget is the share of log entries answered Unknown for no reason.
	forget float64
	// clocks: spokes' clocks jump ahead, as after a pause, and wall clocks jump both ways. Rates are off
	// by up to one in a thousand in any case.
	clocks bool
	// kernels: an invalidation reaches its kernel up to a second late, which answers from what it has until
	// then. It is on in every tenth seed, and not drawn, so that the others keep their histories.
	kernels bool
	// hubClocks: the hub nodes' wall clocks jump by up to a year either way, and are right again when the faults end. It is on
	// in every tenth seed too.
	hubClocks bool
}

// drawFaults is a swarm: about half of the kinds in each seed, so that none hides another.
func drawFaults(r *rand.Rand) faults {
	on := func() bool { return r.IntN(2) == 0 }
	f := faults{far: []time.Duration{time.Millisecond, 10 * time.Millisecond, 75 * time.Millisecond, 300 * time.Millisecond}[r.IntN(4)]}
	if on() {
		f.lost = 0.05 * r.Float64()
	}
	if on() {
		f.late = 0.05 * r.Float64()
	}
	f.cuts, f.flaps, f.crashes, f.bucket, f.leaders, f.clocks = on(), r.IntN(4) == 0, on(), on(), on(), on()
	f.power = f.crashes && on()
	if on() {
		f.forget = 0.05 * r.Float64()
	}
	return f
}
