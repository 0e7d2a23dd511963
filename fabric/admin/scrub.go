package admin

import (
	"context"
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
