package wire

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/spokefs/spokefs/internal/inflight"
)

// uploadGate admits large Puts. As many send at once as the link needs connections, so that on a slow link each one
// ends soon. As many may wait for the hub to store them as the rule of package inflight calls for. Uploads take turns, so
// that a small file does not wait for all the queued batches of a large one.
type uploadGate struct {
	conns func() int

	mu               sync.Mutex // guards the fields below
	sending, pending int
	path             inflight.Path
	started          time.Time     // the path's times count from here
	round            int           // of the last Put that was admitted
	waiting          []*waitingPut // by round
	use              uplinkUse
	updated          time.Time
	recheck          *time.Timer // runs while a Put waits for a connection, because the link's measured rate may call for more
	crowded          bool        // since then a Put has waited for a connection, and not for the hub
}

type waitingPut struct {
	upload    <-chan struct{} // Puts whose contexts end together belong to one upload
	size      int             // at the hub
	onLink    int
	round     int
	turn      chan struct{}
	heldByHub bool // it has waited for a place, so a later wait for a connection does not show a slow link
}

// enqueueLocked puts a Put into the first round that has none of its upload.
func (g *uploadGate) enqueueLocked(p *waitingPut) {
	p.round = g.round
	for _, other := range g.waiting {
		if other.upload == p.upload {
			p.round = other.round + 1
		}
	}
	at := len(g.waiting)
	for at > 0 && g.waiting[at-1].round > p.round {
		at--
	}
	g.waiting = slices.Insert(g.waiting, at, p)
}

// smallPut is the size up to which a Put does not wait for large ones, in bytes. Somebody usually waits for it.
const smallPut = 1 << 20

// enter waits for the turn of a Put that takes size bytes at the hub, and onLink on its way there. sent must be called when the
// last byte has been sent and leave when the Put has ended; leave implies sent.
func (g *uploadGate) enter(ctx context.Context, size, onLink int) (sent func(), leave func(stored bool), err error) {
	p := &waitingPut{upload: ctx.Done(), size: size, onLink: onLink, turn: make(chan struct{})}
	g.update(func() { g.enqueueLocked(p) })
	var began, sentAt time.Time
	var transfer inflight.Transfer
	var beganAmongFew bool
	sent = sync.OnceFunc(func() {
		g.update(func() {
			g.sending--
			sentAt = time.Now()
			g.use.count(onLink, sentAt.Sub(began))
		})
	})
	leave = func(stored bool) {
		sent()
		few := leastPlaces(g.conns())
		g.update(func() {
			if stored {
				g.path.End(time.Since(g.started), transfer, inflight.Outcome{
					Bytes: int64(size), StoreTime: time.Since(sentAt), Limited: len(g.waiting) > 0,
					WholePack: size >= timedPut, AmongFew: beganAmongFew && g.pending <= few,
				})
			}
			g.pending--
		})
	}
	select {
	case <-p.turn:
		began = time.Now()
		few := leastPlaces(g.conns())
		g.update(func() { transfer, beganAmongFew = g.path.Begin(began.Sub(g.started)), g.pending <= few })
		return sent, leave, nil
	case <-ctx.Done():
	}
	g.update(func() {
		if i := slices.Index(g.waiting, p); i >= 0 {
			g.waiting = slices.Delete(g.waiting, i, i+1)
		} else {
			g.sending, g.pending = g.sending-1, g.pending-1
		}
	})
	return nil, nil, ctx.Err()
}

// update makes a change, and admits the Puts for which there is room then.
func (g *uploadGate) update(change func()) {
	conns := g.conns()
	g.mu.Lock()
	defer g.mu.Unlock()
	now := time.Now()
	g.use.elapse(now.Sub(g.updated), g.sending > 0, g.crowded)
	if g.started.IsZero() {
		g.started = now
	}
	change()
	hasPlace := func() bool { return len(g.waiting) > 0 && g.pending < g.placesLocked(conns, g.waiting[0].size) }
	for g.sending < conns && hasPlace() {
		close(g.waiting[0].turn)
		g.round = g.waiting[0].round
		g.waiting, g.sending, g.pending = g.waiting[1:], g.sending+1, g.pending+1
	}
	needsConn := hasPlace()
	if !needsConn {
		for _, p := range g.waiting {
			p.heldByHub = true
		}
	}
	g.updated, g.crowded = now, needsConn && !g.waiting[0].heldByHub
	switch {
	case !needsConn && g.recheck != nil:
		g.recheck.Stop()
	case needsConn && g.recheck != nil:
		g.recheck.Reset(recheckEvery)
	case needsConn:
		g.recheck = time.AfterFunc(recheckEvery, func() { g.update(func() {}) })
	}
}

// recheckEvery is a fraction of the shortest period over which a rate is measured.
const recheckEvery = 20 * time.Millisecond

const (
	// uploadGain is by how much the Puts in flight can multiply each time that the hub has stored them.
	uploadGain = 2.5
	// firstPlaces is how many Puts may be in flight before the hub has stored any: what a writer of 2 GB/s sends while S3
	// stores the first.
	firstPlaces = 48
)

// leastPlaces returns how many Puts may always be in flight.
func leastPlaces(conns int) int { return 2*conns + 2 }

// placesLocked returns how many Puts of a size may be sent or wait for the hub, given the connections. The time from a
// Put's last byte to its reply includes the link's round trip.
func (g *uploadGate) placesLocked(conns, size int) int {
	least := leastPlaces(conns)
	if !g.path.HasTimedAPack() && g.path.Delivered() < firstPlaces*int64(size) {
		least = max(least, firstPlaces)
	}
	return max(least, conns+int(g.path.Window(uploadGain, 0))/max(size, smallPut))
}

// places is placesLocked for the present number of connections.
func (g *uploadGate) places(size int) int {
	conns := g.conns()
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.placesLocked(conns, size)
}

// hasBacklog reports whether a Put waits for each connection, and all those that wait have at least so many bytes to send.
func (g *uploadGate) hasBacklog(bytes float64) bool {
	conns := g.conns()
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, p := range g.waiting {
		bytes -= float64(p.onLink)
	}
	return len(g.waiting) > conns && bytes <= 0
}
