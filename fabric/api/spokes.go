package api

import (
	"context"
	"io"
	"net/http"
	"strconv"
	"time"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/prefetch"
)

func (n SpokeNode) at(format string, names ...string) resource {
	return at("/spokes/%s"+format, append([]string{n.Spoke}, names...)...).with("node", n.Node)
}

// Spokes lists the spokes that are granted a namespace in which the caller has a role.
func (c *Client) Spokes(ctx context.Context) ([]Spoke, error) {
	return list[Spoke](ctx, c, at("/spokes"))
}

// Spoke returns one spoke.
func (c *Client) Spoke(ctx context.Context, name string) (Spoke, error) {
	return get[Spoke](ctx, c, at("/spokes/%s", name))
}

// PutGrant creates or replaces a grant, and creates the spoke if necessary.
func (c *Client) PutGrant(ctx context.Context, spoke string, g Grant) (Grant, error) {
	return put[Grant](ctx, c, at("/spokes/%s/grants/%s", spoke, g.Namespace), g)
}

// RemoveGrant withdraws a spoke's access to a namespace.
func (c *Client) RemoveGrant(ctx context.Context, spoke, namespace string) error {
	return c.delete(ctx, at("/spokes/%s/grants/%s", spoke, namespace))
}

// CreateJoinToken returns a token with which nodes join a spoke.
func (c *Client) CreateJoinToken(ctx context.Context, spoke string, r JoinRequest) (JoinToken, error) {
	return post[JoinToken](ctx, c, at("/spokes/%s/join-tokens", spoke), r)
}

// RevokeSpoke ends a spoke's sessions, and stops renewing its certificates.
func (c *Client) RevokeSpoke(ctx context.Context, spoke string) error {
	return c.do(ctx, http.MethodPut, at("/spokes/%s/revocation", spoke), nil)
}

// SpokeStatus returns the status of a spoke node.
func (c *Client) SpokeStatus(ctx context.Context, n SpokeNode) (Status, error) {
	return get[Status](ctx, c, n.at("/status"))
}

// Activity watches a spoke node for an interval, and returns at its end.
func (c *Client) Activity(ctx context.Context, n SpokeNode, d time.Duration) (Activity, error) {
	return get[Activity](ctx, c, n.at("/activity").with("for", d.String()))
}

// WarmJobs lists a spoke node's pins, running jobs and latest finished ones.
func (c *Client) WarmJobs(ctx context.Context, n SpokeNode) ([]WarmJob, error) {
	return list[WarmJob](ctx, c, n.at("/warm-jobs"))
}

// WarmJob returns one warm-up or pin.
func (c *Client) WarmJob(ctx context.Context, n SpokeNode, id int) (WarmJob, error) {
	return get[WarmJob](ctx, c, n.at("/warm-jobs/%s", strconv.Itoa(id)))
}

// Warm starts to fetch a subtree into a spoke node's cache.
func (c *Client) Warm(ctx context.Context, n SpokeNode, r WarmRequest) (WarmJob, error) {
	return post[WarmJob](ctx, c, n.at("/warm-jobs"), r)
}

// CancelWarm stops a warm-up. What it has fetched stays cached.
func (c *Client) CancelWarm(ctx context.Context, n SpokeNode, id int) (WarmJob, error) {
	return post[WarmJob](ctx, c, n.at("/warm-jobs/%s/cancel", strconv.Itoa(id)), nil)
}

// ResumeWarm runs a warm-up again, fetching only what is missing.
func (c *Client) ResumeWarm(ctx context.Context, n SpokeNode, id int) (WarmJob, error) {
	return post[WarmJob](ctx, c, n.at("/warm-jobs/%s/resume", strconv.Itoa(id)), nil)
}

// Pins lists a spoke node's pins.
func (c *Client) Pins(ctx context.Context, n SpokeNode) ([]WarmJob, error) {
	return list[WarmJob](ctx, c, n.at("/pins"))
}

// PutPin pins a subtree, or refreshes its pin.
func (c *Client) PutPin(ctx context.Context, n SpokeNode, s Subtree) (WarmJob, error) {
	return put[WarmJob](ctx, c, n.at("/pins").with("portal", s.Portal).with("path", s.Path), nil)
}

// RemovePins removes the pins at and below a path.
func (c *Client) RemovePins(ctx context.Context, n SpokeNode, s Subtree) error {
	return c.delete(ctx, n.at("/pins").with("portal", s.Portal).with("path", s.Path))
}

// Evict drops a subtree from a spoke node's cache, except what is pinned.
func (c *Client) Evict(ctx context.Context, n SpokeNode, s Subtree) (Evicted, error) {
	return post[Evicted](ctx, c, n.at("/evictions"), s)
}

// Drain prepares a spoke node's removal.
func (c *Client) Drain(ctx context.Context, n SpokeNode) (admin.Drained, error) {
	return post[admin.Drained](ctx, c, n.at("/drain"), nil)
}

// PrefetchReports returns what prefetch does for the jobs that read at a spoke node.
func (c *Client) PrefetchReports(ctx context.Context, n SpokeNode) ([]admin.PrefetchReport, error) {
	return list[admin.PrefetchReport](ctx, c, n.at("/prefetch"))
}

// Explain says why a file is or is not in the cache.
func (c *Client) Explain(ctx context.Context, n SpokeNode, s Subtree) (prefetch.Explanation, error) {
	return get[prefetch.Explanation](ctx, c, n.at("/explanation").with("portal", s.Portal).with("path", s.Path))
}

// Trace writes the reads of a portal's namespace as CSV, for the given time or, if that is 0, until ctx ends.
func (c *Client) Trace(ctx context.Context, n SpokeNode, portal string, d time.Duration, w io.Writer) error {
	return c.download(ctx, n.at("/trace").with("portal", portal).with("for", d.String()), w)
}

// SubmitPlan announces the order in which a job will read files (docs/formats/plan.md).
func (c *Client) SubmitPlan(ctx context.Context, n SpokeNode, plan io.Reader) (admin.PlanResult, error) {
	return post[admin.PlanResult](ctx, c, n.at("/plans"), plan)
}
