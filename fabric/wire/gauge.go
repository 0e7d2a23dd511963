package wire

import (
	"sync"
	"time"
)

// linkGauge estimates the link's round-trip time and its rate in each direction from the client's own traffic.
type linkGauge struct {
	mu       sync.Mutex // guards the fields below
	rtt      extreme    // nanoseconds, negated: the shortest call counts
	up, down rateMeter
}

// How long a measurement counts. A route changes rarely, and a rate must outlast the pause between two files.
const (
	rttMemory  = time.Minute
	rateMemory = 10 * time.Second
)

// noteCall records how long a call took.
func (g *linkGauge) noteCall(now time.Time, took time.Duration) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.rtt.note(now, -float64(took), rttMemory)
}

// estimate returns the round-trip time and the recent peak rates in bytes per second, given the bytes moved so far.
func (g *linkGauge) estimate(now time.Time, sent, received int64) (rtt time.Duration, up, down float64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	rtt = time.Duration(-g.rtt.value)
	period := ratePeriod(rtt)
	return rtt, g.up.rate(now, sent, period), g.down.rate(now, received, period)
}

// uploadsSpeedUp reports whether the rate of uploads has risen so recently that the link may have more room.
func (g *linkGauge) uploadsSpeedUp(now time.Time) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return now.Sub(g.up.rose) < 2*ratePeriod(time.Duration(-g.rtt.value))
}

// ratePeriod returns the time over which a rate is measured. A shorter one would measure bursts into the sockets' buffers.
func ratePeriod(rtt time.Duration) time.Duration { return max(2*rtt, 200*time.Millisecond) }

// extreme is the largest recent value.
type extreme struct {
	value, next float64 // next is the largest of the current period, and takes over when that ends
	since       time.Time
}

func (e *extreme) note(now time.Time, v float64, memory time.Duration) {
	switch age := now.Sub(e.since); {
	case age >= 2*memory:
		e.value, e.next, e.since = v, v, now
	case age >= memory:
		e.value, e.next, e.since = max(e.next, v), v, now
	default:
		e.value, e.next = max(e.value, v), max(e.next, v)
	}
}

// rateMeter turns a count of bytes into a peak rate.
type rateMeter struct {
	peak  extreme
	bytes int64
	at    time.Time
	rose  time.Time // when the peak last grew by a quarter
}

func (m *rateMeter) rate(now time.Time, bytes int64, period time.Duration) float64 {
	if elapsed := now.Sub(m.at); elapsed >= period {
		rate := float64(bytes-m.bytes) / elapsed.Seconds()
		if rate > 1.25*m.peak.value {
			m.rose = now
		}
		m.peak.note(now, rate, rateMemory)
		m.bytes, m.at = bytes, now
	}
	return m.peak.value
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
// nearly full, they are opened for four times the rate.
func lanesFor(rate float64, rtt time.Duration, window int32, most int) int {
	if oneConn := float64(window) / rtt.Seconds(); rate > 0.75*oneConn {
		rate *= 2
	}
	return connsFor(rate, rtt, window, most)
}

// link returns the link's round-trip time and its recent peak rates in bytes per second.
func (c *Client) link() (rtt time.Duration, up, down float64) {
	return c.gauge.estimate(time.Now(), c.count.sent.Load(), c.count.received.Load())
}

// mostBulkConns leaves the first connection for demand reads.
func (c *Client) mostBulkConns() int { return max(c.cfg.MaxContentConns-1, 1) }

// uploadConns returns how many connections should carry large Puts now.
func (c *Client) uploadConns() int {
	rtt, up, _ := c.link()
	if c.gauge.uploadsSpeedUp(time.Now()) {
		return lanesFor(up, rtt, c.cfg.SocketWindow, c.mostBulkConns())
	}
	return connsFor(up, rtt, c.cfg.SocketWindow, c.mostBulkConns())
}

// linkConns returns how many connections should be open now, for uploads and for fetches.
func (c *Client) linkConns() (up, down int) {
	rtt, upRate, downRate := c.link()
	window, most := c.cfg.SocketWindow, c.mostBulkConns()
	return lanesFor(upRate, rtt, window, most), lanesFor(downRate, rtt, window, most)
}
