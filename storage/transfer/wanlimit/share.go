package wanlimit

import (
	"context"
	"slices"
	"time"
)

// A pacer with shares is a hierarchical token bucket. Each share has a balance of its own, which fills at its
// guaranteed rate. A transfer begins at once if that balance allows it, whatever the others do. Otherwise it borrows
// what the pacer's balance has left over, and borrowers take turns by weight.

const (
	// guaranteed is the part of the rate that fills the shares. The rest can only be borrowed, and pays for the bytes that
	// belong to no transfer, such as those of TLS.
	guaranteed = 0.96
	// overdrawn is the pacer's debt at which even guaranteed transfers wait, so that the rate always holds.
	overdrawn = 16 * quantum
	// activeFor is how long after its last transfer a share still counts as using the link.
	activeFor = 8 * quantum
)

// share is one tenant's part of a pacer, whose mutex guards it.
type share struct {
	part     float64 // of the rate
	balance  float64 // bytes
	at       time.Time
	used     time.Time
	borrowed float64 // bytes over part; the share with the least borrows next
	waiting  [priorities][]*ticket
}

// ticket is a transfer's claim on a pacer.
type ticket struct {
	share    *share // nil unless the pacer has shares
	reserved int64
	borrowed bool
	admitted chan struct{}
}

// setShares replaces the shares. Transfers that are waiting keep their turn among the old ones.
func (p *pacer) setShares(shares []*share) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.shares = shares
}

// fillLocked brings a share's balance up to date, adds n bytes to it, and returns its rate in bytes per second.
func (p *pacer) fillLocked(s *share, n float64) (rate float64) {
	now := time.Now()
	rate = p.bytesIn(time.Second) * s.part * guaranteed
	most := rate * quantum.Seconds()
	s.balance, s.at = min(min(s.balance+rate*now.Sub(s.at).Seconds(), most)+n, most), now
	return rate
}

// chargeShare charges a share for bytes that did not wait. They cannot put it deeper into debt than a metadata call may
// wait, because the link may have been idle.
func (p *pacer) chargeShare(s *share, n int64) {
	if s == nil || p.rate.Load() == 0 {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	rate := p.fillLocked(s, 0)
	deepest := -rate * (depth(metadata) + maxMetadataWait).Seconds()
	s.balance, s.used = max(s.balance-float64(n), min(s.balance, deepest)), s.at
	s.borrowed += float64(n) / s.part
}

// portion returns the part of the rate that a share has among those that are using the link.
func (p *pacer) portion(s *share) float64 {
	if s == nil {
		return 1
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	all := s.part
	for _, other := range p.shares {
		if other != s && time.Since(other.used) < activeFor {
			all += other.part
		}
	}
	return s.part / all
}

// admit is wait for a transfer of a share, which may be nil.
func (p *pacer) admit(ctx context.Context, s *share, prio priority, reserve int64) (*ticket, error) {
	if s == nil || p.rate.Load() == 0 {
		return &ticket{reserved: reserve}, p.wait(ctx, prio, reserve)
	}
	began, t := time.Now(), &ticket{share: s, reserved: reserve, admitted: make(chan struct{})}
	defer func() { p.waited.Add(int64(time.Since(began))) }()
	p.mu.Lock()
	if !slices.Contains(p.busy, s) {
		p.busy, s.borrowed = append(p.busy, s), max(s.borrowed, p.lent) // being idle earns no turns
	}
	s.waiting[prio], s.used = append(s.waiting[prio], t), began
	p.dispatchLocked()
	p.mu.Unlock()
	select {
	case <-t.admitted:
		return t, nil
	case <-ctx.Done():
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	i := slices.Index(s.waiting[prio], t)
	if i < 0 {
		return t, nil // it was admitted meanwhile, and the transfer will notice its context
	}
	s.waiting[prio] = slices.Delete(s.waiting[prio], i, i+1)
	p.dispatchLocked()
	return nil, ctx.Err()
}

// settle ends a download: it returns the reservation, and charges the share for the bytes that came.
func (p *pacer) settle(t *ticket, actual int64) {
	if s := t.share; s != nil {
		p.mu.Lock()
		if unused := float64(t.reserved - actual); t.borrowed {
			s.borrowed -= unused / s.part
		} else {
			p.fillLocked(s, unused)
		}
		p.mu.Unlock()
	}
	p.refund(t.reserved)
}

// next returns the priority of the share's first waiting transfer.
func (s *share) next() (prio priority, ok bool) {
	for prio = priorities - 1; prio >= background; prio-- {
		if len(s.waiting[prio]) > 0 {
			return prio, true
		}
	}
	return 0, false
}

// dispatchLocked admits the waiting transfers that may begin, and sets a timer for the next.
func (p *pacer) dispatchLocked() {
	for {
		p.busy = slices.DeleteFunc(p.busy, func(s *share) bool { _, ok := s.next(); return !ok })
		if len(p.busy) == 0 {
			return
		}
		s, borrows, pause := p.chooseLocked()
		if pause > 0 {
			p.dispatchInLocked(pause)
			return
		}
		prio, _ := s.next()
		t := s.waiting[prio][0]
		s.waiting[prio], s.used, t.borrowed = s.waiting[prio][1:], time.Now(), borrows
		if p.addLocked(-t.reserved); borrows {
			p.lent = s.borrowed
			s.borrowed += float64(t.reserved) / s.part
		} else {
			p.fillLocked(s, -float64(t.reserved))
		}
		close(t.admitted)
	}
}

// chooseLocked returns the busy share whose transfer can begin first, whether it borrows, and how long that takes.
func (p *pacer) chooseLocked() (first *share, borrows bool, pause time.Duration) {
	if p.rate.Load() == 0 { // the limit was lifted
		return p.busy[0], true, 0
	}
	p.addLocked(0)
	rate := p.bytesIn(time.Second)
	first = p.busy[0]
	for _, s := range p.busy {
		if s.borrowed < first.borrowed {
			first = s
		}
	}
	prio := background // a priority orders a tenant's own transfers, and gives it nothing over other tenants
	if len(p.busy) == 1 {
		prio, _ = first.next()
	}
	borrows, pause = true, timeToReach(-depth(prio), p.balance, rate)
	for _, s := range p.busy {
		prio, _ := s.next()
		own := p.fillLocked(s, 0)
		if wait := max(timeToReach(-depth(prio), s.balance, own), timeToReach(-overdrawn, p.balance, rate)); wait <= pause {
			first, borrows, pause = s, false, wait
		}
	}
	return first, borrows, pause
}

func (p *pacer) dispatchInLocked(pause time.Duration) {
	if p.timer != nil {
		p.timer.Reset(pause)
		return
	}
	p.timer = time.AfterFunc(pause, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.dispatchLocked()
	})
}
