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

// noteBytes records bytes that have just been sent and received.
func (g *linkGauge) noteBytes(now time.Time, sent, received int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	period := ratePeriod(time.Duration(-g.rtt.value))
	g.up.add(now, sent, period)
	g.down.add(now, received, period)
}

// estimate returns the round-trip time and the recent traffic in each direction.
func (g *linkGauge) estimate(now time.Time) (rtt time.Duration, up, down flow) {
	g.mu.Lock()
	defer g.mu.Unlock()
	rtt = time.Duration(-g.rtt.value)
	period := ratePeriod(rtt)
	return rtt, g.up.flow(now, period), g.down.flow(now, period)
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

// flow is the recent traffic in one direction. Rates are peaks, in bytes per second.
type flow struct {
	rate float64 // over a ratePeriod
	// burst is the rate over two slots. Connections that wait for their windows still send each at the link's speed, so
	// it shows what more of them could reach. Buffers can make it too high.
	burst  float64
	rising bool // the rate has risen so recently that the link may have more room
}

// rateSlots is in how many steps a ratePeriod slides.
const rateSlots = 32

// rateMeter measures a flow. Its period slides, so that a rise shows at once.
type rateMeter struct {
	slots       [rateSlots]int // bytes, the newest first
	sum         int            // of slots
	began       time.Time      // of the newest slot
	peak, burst extreme
	rose        time.Time // when the peak had last grown by a quarter
	roseTo      float64
}

func (m *rateMeter) add(now time.Time, bytes int, period time.Duration) {
	slot := period / rateSlots
	if now.Sub(m.began) >= period {
		m.slots, m.sum, m.began = [rateSlots]int{}, 0, now
	}
	for now.Sub(m.began) >= slot {
		m.sum -= m.slots[rateSlots-1]
		copy(m.slots[1:], m.slots[:])
		m.slots[0], m.began = 0, m.began.Add(slot)
	}
	m.slots[0] += bytes
	m.sum += bytes
	m.burst.note(now, float64(m.slots[0]+m.slots[1])/(2*slot).Seconds(), rateMemory)
	m.peak.note(now, float64(m.sum)/period.Seconds(), rateMemory)
	m.roseTo = min(m.roseTo, m.peak.value)
	if m.peak.value > 1.25*m.roseTo {
		m.rose, m.roseTo = now, m.peak.value
	}
}

func (m *rateMeter) flow(now time.Time, period time.Duration) flow {
	m.add(now, 0, period) // lets old peaks expire
	return flow{rate: m.peak.value, burst: m.burst.value, rising: now.Sub(m.rose) < 2*period}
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
func lanesFor(f flow, rtt time.Duration, window int32, most int) int {
	rate := f.rate
	if oneConn := float64(window) / rtt.Seconds(); rate > 0.75*oneConn {
		rate *= 1.5
		if f.rising {
			rate = max(rate, f.burst)
		}
	}
	return connsFor(rate, rtt, window, most)
}

// link returns the link's round-trip time and its recent traffic.
func (c *Client) link() (rtt time.Duration, up, down flow) { return c.gauge.estimate(time.Now()) }

// mostBulkConns leaves the first connection for demand reads.
func (c *Client) mostBulkConns() int { return max(c.cfg.MaxContentConns-1, 1) }

// uploadConns returns how many connections should carry large Puts now. Bursts do not count: a spare connection costs
// little, but a Put too many slows down the others.
func (c *Client) uploadConns() int {
	rtt, up, _ := c.link()
	if up.rising { // the usual connections go through TCP's slow start side by side
		return max(min(2, c.cfg.ContentConns-1), lanesFor(flow{rate: up.rate}, rtt, c.cfg.SocketWindow, c.mostBulkConns()))
	}
	return connsFor(up.rate, rtt, c.cfg.SocketWindow, c.mostBulkConns())
}

// fetchConns returns how many connections should carry fetches now. As for uploads, bursts do not count.
func (c *Client) fetchConns() int {
	rtt, _, down := c.link()
	return connsFor(down.rate, rtt, c.cfg.SocketWindow, c.cfg.MaxContentConns)
}

// linkConns returns how many connections should be open now, for uploads and for fetches.
func (c *Client) linkConns() (up, down int) {
	rtt, sent, received := c.link()
	window, most := c.cfg.SocketWindow, c.mostBulkConns()
	sent.burst = sentBurst(sent, rtt, window)
	return lanesFor(sent, rtt, window, most), lanesFor(received, rtt, window, most)
}

// sentBurst returns how much of an upload's burst says something about the link. Bytes count as sent once a buffer has taken
// them, and several connections can fill their buffers at once. So only the first bursts count, and of those one window.
func sentBurst(sent flow, rtt time.Duration, window int32) float64 {
	if sent.rate*rtt.Seconds() > 1.5*float64(window) {
		return 0
	}
	return min(sent.burst, float64(window)/(2*ratePeriod(rtt)/rateSlots).Seconds())
}
