package wire

import (
	"context"
	"slices"
	"sync"
)

// uploadGate admits large Puts in order. As many send at once as the link needs connections, so that on a slow link
// each one ends soon. About as many again may wait for the hub to store them.
type uploadGate struct {
	conns func() int

	mu               sync.Mutex // guards the fields below
	sending, pending int
	waiting          []chan struct{}
}

// smallPut is the size up to which a Put does not wait for large ones, in bytes. Somebody usually waits for it.
const smallPut = 1 << 20

// enter waits for a turn. sent must be called when the last byte has been sent and leave when the Put has ended; leave
// implies sent.
func (g *uploadGate) enter(ctx context.Context) (sent, leave func(), err error) {
	turn := make(chan struct{})
	g.update(func() { g.waiting = append(g.waiting, turn) })
	sent = sync.OnceFunc(func() { g.update(func() { g.sending-- }) })
	leave = func() {
		sent()
		g.update(func() { g.pending-- })
	}
	select {
	case <-turn:
		return sent, leave, nil
	case <-ctx.Done():
	}
	g.update(func() {
		if i := slices.Index(g.waiting, turn); i >= 0 {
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
		close(g.waiting[0])
		g.waiting, g.sending, g.pending = g.waiting[1:], g.sending+1, g.pending+1
	}
}
