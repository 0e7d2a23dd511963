package admin

import (
	"context"
	"net/http"
)

// Claim reserves a key of a portal for one node. It is advisory: it excludes only other claims.
type Claim struct {
	Portal  string `json:"portal"`
	Key     uint64 `json:"key"`
	Release bool   `json:"release,omitempty"`
}

// Claimer is an optional interface of a Node that can hold claims.
type Claimer interface {
	// SetClaim takes or releases a claim, and can be repeated. It returns Locked if another node has the claim, and
	// ReadOnly on a read-only portal. A claim ends when its node restarts or loses its session.
	SetClaim(ctx context.Context, c Claim) error
}

func claimRoutes(mux *http.ServeMux, n Node) {
	if claimer, ok := n.(Claimer); ok {
		post(mux, "/v1/claims", func(ctx context.Context, c *Claim) (any, error) { return nil, claimer.SetClaim(ctx, *c) })
	}
}

// SetClaim implements Claimer.
func (c *Client) SetClaim(ctx context.Context, claim Claim) error {
	return c.post(ctx, "/v1/claims", claim, nil)
}
