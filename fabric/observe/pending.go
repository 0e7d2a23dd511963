package observe

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"
)

// pendingCalls has the start times of clients' requests in progress, and 0 in a free slot. It takes no lock. A request that
// finds no slot is left out, which happens only while most slots show other requests.
type pendingCalls [256]atomic.Int64

// maxProbes is how many slots a request tries.
const maxProbes = 16

// stamp is never 0.
func (c Call) stamp() int64 { return int64(c.began) | 1 }

// watched returns the call, entered among the pending ones.
func (c Call) watched() Call {
	for range maxProbes {
		if slot := &c.op.pending[rand.IntN(len(c.op.pending))]; slot.CompareAndSwap(0, c.stamp()) {
			c.slot = slot
			break
		}
	}
	return c
}

// Unwatch takes the call out of Meter.Pending, because from now on it lasts as long as clients want.
func (c Call) Unwatch() {
	if c.slot != nil {
		c.slot.CompareAndSwap(c.stamp(), 0)
	}
}

// Pending describes the unanswered requests of one operation.
type Pending struct {
	Protocol, Name string
	Count          int
	Longest        time.Duration
}

// Pending returns the clients' requests that have waited for at least some time, sorted by protocol and name.
func (m *Meter) Pending(least time.Duration) (all []Pending) {
	if m == nil {
		return nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	now := time.Since(epoch)
	for _, op := range m.ops {
		p := Pending{Protocol: op.protocol, Name: op.name}
		for i := range op.pending {
			if began := time.Duration(op.pending[i].Load()); began != 0 && now-began >= least {
				p.Count++
				p.Longest = max(p.Longest, now-began)
			}
		}
		if p.Count > 0 {
			all = append(all, p)
		}
	}
	slices.SortFunc(all, func(a, b Pending) int {
		return cmp.Or(cmp.Compare(a.Protocol, b.Protocol), cmp.Compare(a.Name, b.Name))
	})
	return all
}
