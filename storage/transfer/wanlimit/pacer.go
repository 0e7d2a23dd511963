package wanlimit

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// priority says how deep into debt a transfer may go, and so which goes first on a busy link.
type priority int

const (
	background priority = iota // prefetch and uploads
	demand                     // a client waits for it
	metadata
	priorities
)

const (
	// quantum is the link time that one transfer may take, and that an idle link saves up.
	quantum = 250 * time.Millisecond
	// maxDebt bounds how long transfers wait for bytes that were charged without having waited.
	maxDebt = 30 * time.Second
)

// pacer is a token bucket for one direction. Its balance goes negative, because the size of a transfer on the wire is
// known only afterwards.
type pacer struct {
	rate   atomic.Int64 // bytes per second; 0 means no limit
	waited atomic.Int64 // nanoseconds
	// turn has a lock per priority. Only its holder watches the balance, so transfers go in the order in which they came.
	turn [priorities]chan struct{}

	mu      sync.Mutex // guards the fields below, and changes of rate
	balance float64    // bytes
	at      time.Time  // of the balance
	raised  chan struct{}

	shares []*share    // none unless the link is divided
	busy   []*share    // those with waiting transfers
	lent   float64     // share.borrowed of the last borrower
	timer  *time.Timer // of the next dispatch; may be nil
}

func (p *pacer) init() {
	for i := range p.turn {
		p.turn[i] = make(chan struct{}, 1)
	}
	p.raised = make(chan struct{})
}

// bytesIn returns what the rate allows in a time.
func (p *pacer) bytesIn(d time.Duration) float64 { return float64(p.rate.Load()) * d.Seconds() }

func (p *pacer) setRate(rate int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.rate.Swap(rate) != rate {
		p.balance, p.at = 0, time.Now()
		p.wakeLocked()
	}
}

func (p *pacer) wakeLocked() {
	close(p.raised)
	p.raised = make(chan struct{})
	p.dispatchLocked()
}

// addLocked brings the balance up to date and adds n bytes to it.
func (p *pacer) addLocked(n int64) {
	now := time.Now()
	earned := min(p.balance+p.bytesIn(now.Sub(p.at)), p.bytesIn(quantum))
	p.balance, p.at = min(max(earned+float64(n), -p.bytesIn(maxDebt)), p.bytesIn(quantum)), now
}

func (p *pacer) charge(n int64) {
	if p.rate.Load() == 0 {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.addLocked(-n)
}

// refund returns what wait reserved, once the transfer has been charged for its actual size.
func (p *pacer) refund(n int64) {
	if p.rate.Load() == 0 {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.addLocked(n)
	p.wakeLocked()
}

// wait returns when a transfer may begin, and reserves bytes for it.
func (p *pacer) wait(ctx context.Context, prio priority, reserve int64) error {
	if p.rate.Load() == 0 {
		return nil
	}
	began := time.Now()
	defer func() { p.waited.Add(int64(time.Since(began))) }()
	select {
	case p.turn[prio] <- struct{}{}:
		defer func() { <-p.turn[prio] }()
	case <-ctx.Done():
		return ctx.Err()
	}
	for {
		pause, raised := p.take(prio, reserve)
		if pause == 0 {
			return nil
		}
		select {
		case <-time.After(pause):
		case <-raised:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// take reserves bytes and returns 0, or returns how long to wait first.
func (p *pacer) take(prio priority, reserve int64) (pause time.Duration, raised <-chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.addLocked(0)
	if pause := timeToReach(-depth(prio), p.balance, p.bytesIn(time.Second)); pause > 0 {
		return pause, p.raised
	}
	p.addLocked(-reserve)
	return 0, nil
}

// depth returns the link time that a transfer may owe. A transfer in progress is charged twice, by its reservation and on
// the socket. Each priority may go that much deeper into debt than the one below, and so never waits for it.
func depth(prio priority) time.Duration { return 2 * time.Duration(prio) * quantum }

// timeToReach returns how long a balance that fills at a rate takes to be worth floor, or 0 if it is.
func timeToReach(floor time.Duration, balance, rate float64) time.Duration {
	if short := rate*floor.Seconds() - balance; short > 0 {
		return max(time.Duration(short/rate*float64(time.Second)), time.Millisecond)
	}
	return 0
}
