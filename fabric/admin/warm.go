package admin

import (
	"context"
	"net/http"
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
	// Pin keeps the whole subtree cached until it is unpinned. It excludes filters and a budget.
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

// WarmerNode is an optional interface of a Node that has a Warmer.
type WarmerNode interface {
	Warmer() Warmer
}

func warmRoutes(mux *http.ServeMux, n Node) {
	node, ok := n.(WarmerNode)
	if !ok {
		return
	}
	w := node.Warmer()
	mux.HandleFunc("GET /v1/warm", func(out http.ResponseWriter, r *http.Request) {
		v, err := w.WarmJobs(r.Context())
		send(out, v, err)
	})
	post(mux, "/v1/warm", func(ctx context.Context, r *WarmRequest) (any, error) { return w.Warm(ctx, *r) })
	post(mux, "/v1/warm/cancel", func(ctx context.Context, id *int) (any, error) { return w.CancelWarm(ctx, *id) })
	post(mux, "/v1/warm/resume", func(ctx context.Context, id *int) (any, error) { return w.ResumeWarm(ctx, *id) })
	post(mux, "/v1/unpin", func(ctx context.Context, s *Subtree) (any, error) { return w.Unpin(ctx, *s) })
	post(mux, "/v1/evict", func(ctx context.Context, s *Subtree) (any, error) { return w.Evict(ctx, *s) })
}

// Warm implements Warmer.
func (c *Client) Warm(ctx context.Context, r WarmRequest) (j WarmJob, err error) {
	err = c.post(ctx, "/v1/warm", r, decodeInto(&j))
	return j, err
}

// WarmJobs implements Warmer.
func (c *Client) WarmJobs(ctx context.Context) ([]WarmJob, error) {
	return get[[]WarmJob](ctx, c, "/v1/warm")
}

// CancelWarm implements Warmer.
func (c *Client) CancelWarm(ctx context.Context, id int) (j WarmJob, err error) {
	err = c.post(ctx, "/v1/warm/cancel", id, decodeInto(&j))
	return j, err
}

// ResumeWarm implements Warmer.
func (c *Client) ResumeWarm(ctx context.Context, id int) (j WarmJob, err error) {
	err = c.post(ctx, "/v1/warm/resume", id, decodeInto(&j))
	return j, err
}

// Unpin implements Warmer.
func (c *Client) Unpin(ctx context.Context, s Subtree) (pins []WarmJob, err error) {
	err = c.post(ctx, "/v1/unpin", s, decodeInto(&pins))
	return pins, err
}

// Evict implements Warmer.
func (c *Client) Evict(ctx context.Context, s Subtree) (e Evicted, err error) {
	err = c.post(ctx, "/v1/evict", s, decodeInto(&e))
	return e, err
}
