// Package link applies the rule of package inflight to fetches from the hub.
package link

import (
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/internal/inflight"
)

const (
	minWindow  = 3 << 20
	defaultRTT = 50 * time.Millisecond
	// A window lasts for at least this time. Near the hub, one of a few round trips would be cut into tiny requests.
	minWindowTime = 50 * time.Millisecond
	// On a fast link near the hub, the cost of each fetch matters more than a queue. The window then has room for
	// the steps of several streams.
	fastLink      = 100e6    // bytes per second
	minFastWindow = 22 << 20 // an eighth of the urgent window is then a step
	// A window of more than one bandwidth-delay product finds spare bandwidth.
	backgroundGain = 1.75
	urgentGain     = 2.5
	// While the rate rises, the time by which the store is slower than the link counts so many more times. A window would
	// otherwise take seconds to open on a store with slow connections, and bytes that wait there fill no link's queue.
	risingGain = 4
	// A busy link is drained this often. Otherwise the queue that the window builds would pass for delay, and
	// the window would grow without end.
	probeEvery = 30 * time.Second
	// Fetches that start together share the link and end together. Their reader waits for all of them, and the link then
	// idles for a round trip. So beyond a burst of maxBurst bytes they start at paceGain times the bandwidth.
	maxBurst = 16 << 20
	paceGain = 2
)

// Estimator tracks one link. The zero value is not usable; call New.
type Estimator struct {
	limit    int64          // the largest window, in bytes
	path     inflight.Path  // counts the bytes of files, as windows do
	wire     inflight.Path  // counts what has crossed the link for them
	rtt      time.Duration  // the shortest transfer since measured, without its wait for the store
	measured fabric.Instant // when rtt was set, or the last draining began
	setup    time.Duration  // moving average of the time before a transfer begins
	inFlight int64          // bytes
	urgent   int64          // the part of inFlight that is urgent
	draining bool           // nothing more is sent until the link is empty; see probeEvery
	burst    float64        // bytes by which the last fetch was ahead of the pace
	lastSent fabric.Instant
}

// New returns an Estimator whose windows never exceed limit bytes.
func New(limit int64) *Estimator { return &Estimator{limit: limit} }

// Flight is a fetch between Sent and Done.
type Flight struct {
	at       fabric.Instant
	bytes    int64
	transfer inflight.Transfer // on Estimator.path
	crossing inflight.Transfer // on Estimator.wire
	busy     bool              // the window limited the sender, so a low rate is the link's doing
	probe    bool              // it was the first on a drained link, so its time replaces the round-trip time
	urgent   bool
}

// Sent records the start of a fetch.
func (e *Estimator) Sent(now fabric.Instant, bytes int64, urgent bool) Flight {
	f := Flight{at: now, urgent: urgent, bytes: bytes, transfer: e.path.Begin(now.Sub(0)), probe: e.draining && e.inFlight == 0}
	f.crossing = e.wire.Begin(now.Sub(0))
	e.draining = e.draining && !f.probe
	e.burst, e.lastSent = e.burstAt(now)+float64(bytes), now
	e.inFlight += bytes
	if urgent {
		e.urgent += bytes
	}
	f.busy = e.inFlight >= e.Window(false)*3/4
	return f
}

// Done records the end of a fetch. bytes is what it has brought, and setup is the time that it spent on
// names and manifests before it asked for those bytes. store is how long they then waited for the bucket.
func (e *Estimator) Done(now fabric.Instant, f Flight, bytes int64, setup, store time.Duration) {
	e.inFlight -= f.bytes
	if f.urgent {
		e.urgent -= f.bytes
	}
	e.path.End(now.Sub(0), f.transfer, inflight.Outcome{Bytes: bytes, StoreTime: store, Limited: f.busy})
	total := now.Sub(f.at)
	if bytes == 0 || total <= 0 {
		return
	}
	transfer := total - setup - store
	shortest := e.rtt == 0 || transfer <= e.rtt
	if transfer > 0 && (shortest || f.probe) {
		e.rtt, e.measured = transfer, now
	}
	if now.Sub(e.measured) > probeEvery {
		e.draining, e.measured = true, now
	}
	e.setup += (min(setup, 4*(e.RTT()+e.path.StoreTime())) - e.setup) / 4
}

// Crossed records how many bytes were on the link for a fetch that has ended. Compression and deltas save some.
func (e *Estimator) Crossed(now fabric.Instant, f Flight, bytes int64) {
	e.wire.End(now.Sub(0), f.crossing, inflight.Outcome{Bytes: bytes, Limited: f.busy})
}

// WireRate returns the bytes per second that have crossed the link. Unlike the rate of Measured, it holds for any content.
func (e *Estimator) WireRate() float64 { return e.wire.Rate() }

// Window returns the bytes that may be in flight.
func (e *Estimator) Window(urgent bool) int64 {
	gain := backgroundGain
	if urgent {
		gain = urgentGain
	}
	w := e.path.Window(gain, e.RTT()+time.Duration(float64(e.setup)/backgroundGain))
	if urgent && e.path.Rising() {
		w += risingGain * e.path.Rate() * max(0, e.path.StoreTime()-e.RTT()).Seconds()
	}
	least := max(minWindow, e.path.Rate()*minWindowTime.Seconds())
	if e.path.Rate() >= fastLink && e.RTT() < minWindowTime/2 {
		least = max(least, minFastWindow)
	}
	return min(int64(max(w, least*gain/backgroundGain)), e.limit)
}

// Portion returns how many bytes of a window are fetched together. They free their room only when the last has arrived, and
// very large portions would all do so at about the same time, and leave the link idle.
func Portion(window int64) int64 { return min(window/8, 32<<20) }

// Room returns the bytes that may be sent now.
func (e *Estimator) Room(urgent bool) int64 {
	if e.draining && e.inFlight > 0 {
		return 0
	}
	if urgent { // the hub sends these first, so background fetches do not count against them
		return min(e.Window(true)-e.urgent, e.limit-e.inFlight)
	}
	return e.Window(false) - e.inFlight
}

// Paced reports whether the next fetch of a stream should wait a moment, even if there is room for it.
func (e *Estimator) Paced(now fabric.Instant) bool { return e.burstAt(now) > maxBurst }

// burstAt returns by how many bytes the fetches in flight are ahead of the pace.
func (e *Estimator) burstAt(now fabric.Instant) float64 {
	paced := paceGain * e.path.Rate() * now.Sub(e.lastSent).Seconds()
	return min(max(e.burst-paced, 0), float64(e.inFlight))
}

// RTT returns the round-trip time, or a guess before the first measurement.
func (e *Estimator) RTT() time.Duration {
	if e.rtt == 0 {
		return defaultRTT
	}
	return e.rtt
}

// Latency returns the time that a fetch is expected to take.
func (e *Estimator) Latency() time.Duration { return e.RTT() + e.setup + e.path.StoreTime() }

// Measured returns the estimates in bytes per second and as a round-trip time; both are zero before the first fetch.
func (e *Estimator) Measured() (bandwidth int64, rtt time.Duration) {
	return int64(e.path.Rate()), e.rtt
}

// Settled reports whether enough has been fetched for the bandwidth to be the link's. A first burst shows only its window.
func (e *Estimator) Settled() bool { return e.path.Delivered() >= 4*e.Window(false) }
