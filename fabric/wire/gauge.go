package wire

import (
	"sync"
	"time"

	"github.com/spokefs/spokefs/internal/inflight"
)

// linkGauge applies package inflight to a client's sockets, to find how many connections carry what is in flight.
type linkGauge struct {
	mu       sync.Mutex // guards the fields below
	started  time.Time  // the meters' times count from here
	rtt      shortest
	up, down inflight.Meter
	fastest  struct{ up, down float64 } // the highest rates that estimate has found
}

// noteCall records how long a call took.
func (g *linkGauge) noteCall(now time.Time, took time.Duration) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.rtt.note(now, took)
}

// noteBytes records bytes that have just been sent and received.
func (g *linkGauge) noteBytes(now time.Time, sent, received int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.started.IsZero() {
		g.started = now
	}
	at, period := now.Sub(g.started), ratePeriod(g.rtt.value)
	if sent > 0 {
		g.up.Add(at, sent, period)
	}
	if received > 0 {
		g.down.Add(at, received, period)
	}
}

// estimate returns the round-trip time and the recent traffic in each direction.
func (g *linkGauge) estimate(now time.Time) (rtt time.Duration, up, down inflight.Flow) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.started.IsZero() {
		return g.rtt.value, up, down
	}
	at := now.Sub(g.started)
	up, down = g.up.Flow(at), g.down.Flow(at)
	g.fastest.up = max(g.fastest.up, up.Rate)
	g.fastest.down = max(g.fastest.down, down.Rate)
	return g.rtt.value, up, down
}

// highestRates returns the most that the link has carried in each direction, in bytes per second.
func (g *linkGauge) highestRates() (up, down float64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.fastest.up, g.fastest.down
}

// ratePeriod returns the time over which a rate is measured. A shorter one would measure bursts into the sockets' buffers.
func ratePeriod(rtt time.Duration) time.Duration { return max(2*rtt, 200*time.Millisecond) }

// shortest is the time of the shortest recent call.
type shortest struct {
	value, next time.Duration // next is the shortest of the current period, and takes over when that ends
	since       time.Time
}

// rttMemory is how long a call counts. A route changes rarely.
const rttMemory = time.Minute

func (s *shortest) note(now time.Time, took time.Duration) {
	switch age := now.Sub(s.since); {
	case age >= 2*rttMemory:
		s.value, s.next, s.since = took, took, now
	case age >= rttMemory:
		s.value, s.next, s.since = min(s.next, took), took, now
	default:
		s.value, s.next = min(s.value, took), min(s.next, took)
	}
}

// connRate is the rate that one connection is expected to reach, in bytes per second. One core encrypts it.
const connRate = 500e6

// connsFor returns how many connections are needed to double a rate, if each has window bytes in flight. While
// connections are the limit the result is larger than their number, so it grows until the link is the limit.
func connsFor(rate float64, rtt time.Duration, window int32, most int) int {
	need := 2 * rate * max(rtt.Seconds()/float64(window), 1/connRate)
	return int(min(need+1, float64(most)))
}

// lanesFor is connsFor with room for the next step of growth. A connection takes round trips to open, so once one is
// nearly full, they are opened for three times the rate, or while that rises for twice its bursts.
func lanesFor(f inflight.Flow, rtt time.Duration, window int32, most int) int {
	rate := f.Rate
	if oneConn := float64(window) / rtt.Seconds(); rate > 0.75*oneConn {
		rate *= 1.5
		if f.Rising {
			rate = max(rate, f.Burst)
		}
	}
	return connsFor(rate, rtt, window, most)
}

// link returns the link's round-trip time and its recent traffic.
func (c *Client) link() (rtt time.Duration, up, down inflight.Flow) {
	return c.gauge.estimate(time.Now())
}

// mostBulkConns leaves the first connection for demand reads.
func (c *Client) mostBulkConns() int { return max(c.cfg.MaxContentConns-1, 1) }

// uploadConns returns how many connections should carry large Puts now. Bursts do not count: a spare connection costs
// little, but a Put too many slows down the others.
func (c *Client) uploadConns() int {
	rtt, up, _ := c.link()
	if up.Rising { // the usual connections go through TCP's slow start side by side
		return max(min(2, c.cfg.ContentConns-1), lanesFor(inflight.Flow{Rate: up.Rate}, rtt, c.cfg.SocketWindow, c.mostBulkConns()))
	}
	return connsFor(up.Rate, rtt, c.cfg.SocketWindow, c.mostBulkConns())
}

// fetchConns returns how many connections should carry fetches now. As for uploads, bursts do not count.
func (c *Client) fetchConns() int {
	rtt, _, down := c.link()
	return connsFor(down.Rate, rtt, c.cfg.SocketWindow, c.cfg.MaxContentConns)
}

// linkConns returns how many connections should be open now, for uploads and for fetches.
func (c *Client) linkConns() (up, down int) {
	rtt, sent, received := c.link()
	window, most := c.cfg.SocketWindow, c.mostBulkConns()
	sent.Burst = sentBurst(sent, rtt, window)
	return lanesFor(sent, rtt, window, most), lanesFor(received, rtt, window, most)
}

// sentBurst returns how much of an upload's burst says something about the link. Bytes count as sent once a buffer has taken
// them, and several connections can fill their buffers at once. So only the first bursts count, and of those one window.
func sentBurst(sent inflight.Flow, rtt time.Duration, window int32) float64 {
	if sent.Rate*rtt.Seconds() > 1.5*float64(window) {
		return 0
	}
	return min(sent.Burst, float64(window)/(ratePeriod(rtt)/inflight.BurstsPerPeriod).Seconds())
}
