package admin

import (
	"context"
	"net/http"
)

// Scrubber finds and repairs damage in the bucket. It must be called at the namespace's leader.
type Scrubber interface {
	// Verify reads the next few packs and checks every blob.
	Verify(ctx context.Context, s ScrubStep) (Verified, error)
	// Heal copies the referenced blobs of bad packs into new packs, from any intact copy.
	Heal(ctx context.Context, namespace string) (Damage, error)
}

// ScrubStep tells Verify where to continue.
type ScrubStep struct {
	Namespace string `json:"namespace"`
	After     uint64 `json:"after"` // Verified.Last of the previous call; 0 for the first
	OnlyBad   bool   `json:"only_bad"`
}

// Verified is the result of one call of Verify.
type Verified struct {
	Last uint64   `json:"last"`
	Read int64    `json:"read"` // bytes
	Left int64    `json:"left"` // bytes still to read
	Bad  []string `json:"bad"`  // keys of packs
}

// Damage is what Heal could not repair.
type Damage struct {
	Blobs int      `json:"blobs"`
	Files []string `json:"files"` // samples of the affected files
}

func scrubRoutes(mux *http.ServeMux, n Node) {
	post(mux, "/v1/scrub/verify", func(ctx context.Context, s *ScrubStep) (any, error) { return n.Verify(ctx, *s) })
	post(mux, "/v1/scrub/heal", func(ctx context.Context, name *string) (any, error) { return n.Heal(ctx, *name) })
}

// Verify implements Node.
func (c *Client) Verify(ctx context.Context, s ScrubStep) (v Verified, err error) {
	err = c.post(ctx, "/v1/scrub/verify", s, decodeInto(&v))
	return v, err
}

// Heal implements Node.
func (c *Client) Heal(ctx context.Context, namespace string) (d Damage, err error) {
	err = c.post(ctx, "/v1/scrub/heal", namespace, decodeInto(&d))
	return d, err
}
