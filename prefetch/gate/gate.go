// Package gate runs the models and admits their bids, first come, first served, as far as one budget of bytes
// under way has room.
//
// Deprecated: The spoke no longer uses this package; see package engine.
package gate

import "github.com/spokefs/spokefs/prefetch"

// Gate is the models and their budget. It is not for concurrent use.
type Gate struct {
	budget int64
	models []prefetch.Predictor
	bids   []prefetch.Bid
}

// New gives a gate that lets at most budget bytes be under way. Bid.Model is the index in models.
func New(budget int64, models ...prefetch.Predictor) *Gate {
	return &Gate{budget: budget, models: models}
}

// Step shows an access to all models, and gives the bids that fit beside the bytes that are under way; they are
// valid until the next Step. The others are Cancelled.
func (g *Gate) Step(a *prefetch.Access, underWay int64) []prefetch.Bid {
	g.bids = g.bids[:0]
	for i, m := range g.models {
		m.Observe(a)
		admitted := len(g.bids)
		g.bids = m.Bid(a.At, g.bids)
		for _, b := range g.bids[admitted:] {
			if b.Model = uint8(i); underWay+b.Len > g.budget {
				m.Outcome(prefetch.Outcome{Bid: b, What: prefetch.Cancelled, Bytes: b.Len})
				continue
			}
			g.bids[admitted], underWay = b, underWay+b.Len
			admitted++
		}
		g.bids = g.bids[:admitted]
	}
	return g.bids
}
