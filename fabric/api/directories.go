package api

import (
	"time"

	"github.com/spokefs/spokefs/fabric/admin"
)

// Total is what a directory contains, at any depth.
type Total = admin.Total

// Cached estimates how much of a directory each site has.
type Cached struct {
	Bytes   int64        `json:"bytes"`
	Samples int          `json:"samples"`          // the number of bytes that were looked up
	Counted time.Time    `json:"counted,omitzero"` // missing, like the sites, until the hub has counted the directory
	Sites   []SiteCached `json:"sites"`
}

// SiteCached is the share of a directory's bytes that at least one node of a site has.
type SiteCached struct {
	Spoke  string  `json:"spoke"`
	Nodes  int     `json:"nodes"` // that answered
	Cached float64 `json:"cached"`
	Pinned float64 `json:"pinned"`
	Error  string  `json:"error,omitempty"` // why a node did not answer
}
