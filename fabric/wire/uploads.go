package wire

import (
	"context"
	"slices"
	"sync"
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

// enter waits for a turn. sent must be called when the last byte has been sent and leave when the Put has ended; leave
// implies sent.
func (g *uploadGate) enter(ctx context.Context) (sent, leave func(), err error) {
	p := &waitingPut{upload: ctx.Done(), turn: make(chan struct{})}
	g.update(func() { g.enqueueLocked(p) })
	sent = sync.OnceFunc(func() { g.update(func() { g.sending-- }) })
	leave = func() {
		sent()
		g.update(func() { g.pending-- })
	}
	select {
	case <-p.turn:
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
	change()
	for len(g.waiting) > 0 && g.sending < conns && g.pending < 2*conns+2 {
		close(g.waiting[0].turn)
		g.round = g.waiting[0].round
		g.waiting, g.sending, g.pending = g.waiting[1:], g.sending+1, g.pending+1
	}
}
