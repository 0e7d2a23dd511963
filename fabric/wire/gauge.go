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
	period := max(2*rtt, 200*time.Millisecond) // a shorter one would measure bursts into the sockets' buffers
	return rtt, g.up.rate(now, sent, period), g.down.rate(now, received, period)
}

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
}

func (m *rateMeter) rate(now time.Time, bytes int64, period time.Duration) float64 {
	if elapsed := now.Sub(m.at); elapsed >= period {
		m.peak.note(now, float64(bytes-m.bytes)/elapsed.Seconds(), rateMemory)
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

// linkConns returns how many connections the link needs now, for uploads and for fetches.
func (c *Client) linkConns() (up, down int) {
	rtt, upRate, downRate := c.gauge.estimate(time.Now(), c.count.sent.Load(), c.count.received.Load())
	most := max(c.cfg.MaxContentConns-1, 1) // the first is kept for demand reads
	// Read-ahead limits its own bytes in flight, and cannot grow while it waits for connections. So once one is not
	// enough, they are opened for four times the rate.
	if oneConn := float64(c.cfg.SocketWindow) / rtt.Seconds(); downRate > oneConn {
		downRate += downRate - oneConn
	}
	return connsFor(upRate, rtt, c.cfg.SocketWindow, most), connsFor(downRate, rtt, c.cfg.SocketWindow, most)
}
