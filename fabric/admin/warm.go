package admin

import (
	"context"
)

// Subtree is a directory or file of a portal.
type Subtree struct {
	Portal string `json:"portal"`
	Path   string `json:"path"`
}

// WarmRequest says what to bring into a node's cache.
type WarmRequest struct {
	Subtree
	// Include and Exclude are shell patterns. One without a slash matches names, and one with a slash
	// matches paths relative to the subtree. Exclude also applies to directories, and wins.
	Include []string `json:"include,omitempty"`
	Exclude []string `json:"exclude,omitempty"`
	// Budget takes files in sorted order until the next would exceed this many bytes; 0: no limit.
	Budget int64 `json:"budget,omitempty"`
	// Pin keeps the subtree cached until it is unpinned, and follows its changes. It excludes a budget. A repeated pin without
	// filters keeps those that it has.
	Pin bool `json:"pin,omitempty"`
	// Holder takes only what its user may read, and keeps that cached until the job is canceled. It excludes Pin.
	Holder *Holder `json:"holder,omitempty"`
	// Site makes it a job of all nodes that share a cache, each of which takes its share. It excludes Holder.
	Site bool `json:"site,omitempty"`
}

// The states of a WarmJob.
const (
	WarmQueued   = "queued"
	WarmScanning = "scanning"
	WarmFetching = "fetching"
	WarmDone     = "done" // every selected file was verified to be in the cache
	WarmFailed   = "failed"
	WarmCanceled = "canceled"
)

// WarmJob is a warm-up or a pin, and how far it is.
type WarmJob struct {
	ID int `json:"id"`
	WarmRequest
	State      string `json:"state"`
	Pinned     bool   `json:"pinned,omitempty"` // the pin was admitted and has not been removed
	Files      int    `json:"files"`            // selected
	Bytes      int64  `json:"bytes"`
	DoneBytes  int64  `json:"done_bytes"`
	OverBudget int    `json:"over_budget,omitempty"` // files left out
	Error      string `json:"error,omitempty"`

	// Of a job of the site:
	SiteKey  string `json:"site_key,omitempty"`         // identifies it at all nodes
	Nodes    int    `json:"nodes,omitempty"`            // that the site had when the job last ran
	SiteView uint64 `json:"site_view,omitempty,string"` // identifies those nodes and their shares
}

// Active reports whether the job has yet to finish.
func (j WarmJob) Active() bool {
	return j.State == WarmQueued || j.State == WarmScanning || j.State == WarmFetching
}

// Evicted is the result of an eviction.
type Evicted struct {
	Files       int   `json:"files"`
	Bytes       int64 `json:"bytes"`        // dropped from the cache
	PinnedBytes int64 `json:"pinned_bytes"` // left, because a pin or a running warm-up holds them
}

// Warmer fills, pins and empties a node's cache by subtree.
type Warmer interface {
	// Warm starts a job. Pinning a subtree again refreshes its pin.
	Warm(ctx context.Context, r WarmRequest) (WarmJob, error)
	// WarmJobs lists the pins, the running jobs and the latest finished ones.
	WarmJobs(ctx context.Context) ([]WarmJob, error)
	// CancelWarm stops a warm-up. What it has fetched stays cached.
	CancelWarm(ctx context.Context, id int) (WarmJob, error)
	// ResumeWarm runs a job again, fetching only what is missing.
	ResumeWarm(ctx context.Context, id int) (WarmJob, error)
	// Unpin removes the pins at and below a path, and returns them; NotExist if there is none.
	Unpin(ctx context.Context, s Subtree) ([]WarmJob, error)
	// Evict drops a subtree's content from the cache, except what is pinned.
	Evict(ctx context.Context, s Subtree) (Evicted, error)
}

// WarmerNode is a Node that leaves the operations of a Warmer to one.
type WarmerNode interface {
	Warmer() Warmer
}
