// Package throttle lowers the number of requests in flight while a store asks for that.
package throttle

import (
	"context"
	"slices"
	"sync"
	"time"
)

// Gate admits requests. It has no limit until the store refuses one. It then halves the requests in flight, and adds one
// for each round of them that succeeds. The zero value is ready.
type Gate struct {
	mu        sync.Mutex // guards the fields below
	running   int
	limit     float64 // 0 if there is none
	cuts      int     // a request that began before the last cut says nothing about the new limit
	refusedAt time.Time
	waiting   []*request // by rank, and then by arrival
}

// memory is for how long after a refusal the limit applies.
const memory = 10 * time.Second

type request struct {
	gate    *Gate
	rank    int
	turn    chan struct{}
	cuts    int
	refused bool
}

type requestKey struct{}

// Refused tells the Gate that admitted the request of ctx, if one did, that the store has answered "slow down".
func Refused(ctx context.Context) {
	r, ok := ctx.Value(requestKey{}).(*request)
	if !ok {
		return
	}
	g := r.gate
	g.mu.Lock()
	defer g.mu.Unlock()
	r.refused, g.refusedAt = true, time.Now()
	if r.cuts == g.cuts {
		g.limit = max(float64(g.running)/2, 1)
		g.cuts++
	}
}

// Unreported returns a context for a request whose refusals say nothing about the store's load.
func Unreported(ctx context.Context) context.Context {
	return context.WithValue(ctx, requestKey{}, nil)
}

// Limited reports whether the store has recently refused a request.
func (g *Gate) Limited() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.limitedLocked()
}

func (g *Gate) limitedLocked() bool { return g.limit > 0 && time.Since(g.refusedAt) < memory }

// Do makes a request when there is room for it. Lower ranks go first.
func (g *Gate) Do(ctx context.Context, rank int, do func(context.Context) error) error {
	r := &request{gate: g, rank: rank}
	if err := g.enter(ctx, r); err != nil {
		return err
	}
	err := do(context.WithValue(ctx, requestKey{}, r))
	g.mu.Lock()
	defer g.mu.Unlock()
	if err == nil && !r.refused && len(g.waiting) > 0 {
		g.limit += 1 / g.limit
	}
	g.leaveLocked()
	return err
}

func (g *Gate) enter(ctx context.Context, r *request) error {
	g.mu.Lock()
	if len(g.waiting) == 0 && g.hasRoomLocked() {
		g.admitLocked(r)
		g.mu.Unlock()
		return nil
	}
	r.turn = make(chan struct{})
	at := len(g.waiting)
	for at > 0 && g.waiting[at-1].rank > r.rank {
		at--
	}
	g.waiting = slices.Insert(g.waiting, at, r)
	g.admitWaitingLocked()
	g.mu.Unlock()
	select {
	case <-r.turn:
		return nil
	case <-ctx.Done():
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if i := slices.Index(g.waiting, r); i >= 0 {
		g.waiting = slices.Delete(g.waiting, i, i+1)
	} else {
		g.leaveLocked()
	}
	return ctx.Err()
}

func (g *Gate) hasRoomLocked() bool { return !g.limitedLocked() || g.running < int(g.limit) }

func (g *Gate) admitLocked(r *request) {
	g.running++
	r.cuts = g.cuts
}

func (g *Gate) leaveLocked() {
	g.running--
	g.admitWaitingLocked()
}

func (g *Gate) admitWaitingLocked() {
	for len(g.waiting) > 0 && g.hasRoomLocked() {
		g.admitLocked(g.waiting[0])
		close(g.waiting[0].turn)
		g.waiting = g.waiting[1:]
	}
}
