package replay

import "time"

type priority uint8

const (
	demand priority = iota
	urgent
	background
)

// patience is how long the hub lets a background fetch wait for urgent ones.
const patience = 50 * time.Millisecond

// link sends one block at a time, the highest priority first. A block arrives a round trip after it was sent.
type link struct {
	sim      *sim
	rate     float64                 // bytes per second
	queues   [background + 1][]int32 // blocks by priority; one that was promoted also stays in its old queue
	busy     bool                    // a block is being sent
	bytes    int64                   // sent so far
	inFlight int64                   // the bytes that have been asked for, and have not arrived
}

// fetch asks for a block and reports whether it has to be waited for. If so, arrived (unless nil) is called later.
func (l *link) fetch(n int32, p priority, arrived func()) bool {
	b := &l.sim.tree.blocks[n]
	if b.cached && !b.fetching {
		return false
	}
	if !b.fetching {
		b.fetching, b.queued, b.priority = true, true, background+1
		l.inFlight += int64(b.size)
		l.sim.cache.admit(n)
	}
	if arrived != nil {
		b.waiters = append(b.waiters, arrived)
	}
	promoted := l.promote(n, p)
	if promoted && p == background {
		l.sim.after(patience, func() { l.promote(n, urgent) })
	}
	return true
}

// promote queues a block that has not been sent at a higher priority, and reports whether it did.
func (l *link) promote(n int32, p priority) bool {
	b := &l.sim.tree.blocks[n]
	if !b.queued || p >= b.priority {
		return false
	}
	b.priority, l.queues[p] = p, append(l.queues[p], n)
	l.send()
	return true
}

func (l *link) send() {
	for p := range l.queues {
		for !l.busy && len(l.queues[p]) > 0 {
			b := &l.sim.tree.blocks[l.queues[p][0]]
			l.queues[p] = l.queues[p][1:]
			if !b.queued || b.priority != priority(p) {
				continue
			}
			b.queued, l.busy = false, true
			l.bytes += int64(b.size)
			sending := time.Duration(float64(b.size) / l.rate * float64(time.Second))
			l.sim.after(sending, func() { l.busy = false; l.send() })
			l.sim.after(sending+l.sim.setting.RTT, func() {
				waiters := b.waiters
				b.fetching, b.waiters = false, nil
				l.inFlight -= int64(b.size)
				for _, arrived := range waiters {
					arrived()
				}
			})
		}
	}
}
