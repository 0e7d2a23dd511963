package admin

import (
	"context"
	"net/http"
)

// Scrubber is what the leader of a namespace offers against damage in the bucket.
type Scrubber interface {
	// Verify reads the next few packs and checks every blob.
	Verify(ctx context.Context, s ScrubStep) (Verified, error)
	// Heal copies what files need of bad packs into new ones, as far as anybody has it.
	Heal(ctx context.Context, namespace string) (Damage, error)
}

// ScrubStep says where Verify goes on.
type ScrubStep struct {
	Namespace string `json:"namespace"`
	After     uint64 `json:"after"` // Last of the step before; 0 at first
	OnlyBad   bool   `json:"only_bad"`
}

// Verified is what one step did.
type Verified struct {
	Last uint64   `json:"last"`
	Read int64    `json:"read"` // bytes
	Left int64    `json:"left"` // bytes for later steps
	Bad  []string `json:"bad"`  // keys of packs
}

// Damage is what is left after Heal.
type Damage struct {
	Blobs int      `json:"blobs"`
	Files []string `json:"files"` // some of those that needed the bad packs
}

func scrubbing(mux *http.ServeMux, n Node) {
	post(mux, "/v1/scrub/verify", func(ctx context.Context, s *ScrubStep) (any, error) { return n.Verify(ctx, *s) })
	post(mux, "/v1/scrub/heal", func(ctx context.Context, name *string) (any, error) { return n.Heal(ctx, *name) })
}

// Verify implements Node.
func (c *Client) Verify(ctx context.Context, s ScrubStep) (v Verified, err error) {
	err = c.post(ctx, "/v1/scrub/verify", s, into(&v))
	return v, err
}

// Heal implements Node.
func (c *Client) Heal(ctx context.Context, namespace string) (d Damage, err error) {
	err = c.post(ctx, "/v1/scrub/heal", namespace, into(&d))
	return d, err
}
