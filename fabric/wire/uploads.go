package wire

import (
	"context"
	"slices"
	"sync"
	"time"
)

// uploadGate admits large Puts. As many send at once as the link needs connections, so that on a slow link each one
// ends soon. About as many again may wait for the hub to store them. Uploads take turns, so that a small file does not
// wait for all the queued batches of a large one.
type uploadGate struct {
	conns func() int

	mu               sync.Mutex // guards the fields below
	sending, pending int
	round            int           // of the last Put that was admitted
	waiting          []*waitingPut // by round
	use              uplinkUse
	updated          time.Time
	recheck          *time.Timer // runs while crowded, because the link's measured rate may call for more connections
	crowded          bool        // since then a Put has waited for a connection, and not for the hub
}

type waitingPut struct {
	upload <-chan struct{} // Puts whose contexts end together belong to one upload
	round  int
	turn   chan struct{}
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

// enter waits for a turn to send size bytes. sent must be called when the last byte has been sent and leave when the Put
// has ended; leave implies sent.
func (g *uploadGate) enter(ctx context.Context, size int) (sent, leave func(), err error) {
	p := &waitingPut{upload: ctx.Done(), turn: make(chan struct{})}
	g.update(func() { g.enqueueLocked(p) })
	var began time.Time
	sent = sync.OnceFunc(func() {
		g.update(func() {
			g.sending--
			g.use.count(size, time.Since(began))
		})
	})
	leave = func() {
		sent()
		g.update(func() { g.pending-- })
	}
	select {
	case <-p.turn:
		began = time.Now()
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
	change()
	for len(g.waiting) > 0 && g.sending < conns && g.pending < placesFor(conns) {
		close(g.waiting[0].turn)
		g.round = g.waiting[0].round
		g.waiting, g.sending, g.pending = g.waiting[1:], g.sending+1, g.pending+1
	}
	g.updated, g.crowded = now, len(g.waiting) > 0 && g.pending < placesFor(conns)
	switch {
	case !g.crowded && g.recheck != nil:
		g.recheck.Stop()
	case g.crowded && g.recheck != nil:
		g.recheck.Reset(recheckEvery)
	case g.crowded:
		g.recheck = time.AfterFunc(recheckEvery, func() { g.update(func() {}) })
	}
}

// recheckEvery is a fraction of the shortest period over which a rate is measured.
const recheckEvery = 20 * time.Millisecond

// placesFor returns how many Puts may be sent or wait for the hub, given the connections.
func placesFor(conns int) int { return 2*conns + 2 }
