package admin

import (
	"context"
	"net/http"
	"net/url"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// Snapshot is one snapshot of a namespace.
type Snapshot struct {
	Namespace string      `json:"namespace"`
	Name      string      `json:"name"`
	Path      string      `json:"path"` // of the directory that it shows
	Taken     fabric.Time `json:"taken,omitempty"`
	Auto      bool        `json:"auto,omitempty"` // made by the schedule
	// Crash asks for a crash-consistent snapshot, which does not wait for the spokes' unpublished writes.
	Crash bool `json:"crash,omitempty"`
}

// Schedule says when a namespace's snapshots are taken, and which are kept.
type Schedule struct {
	Namespace string           `json:"namespace"`
	Tiers     []namespace.Tier `json:"tiers"`
}

// Version is one version of a file or directory. One without snapshots exists only in the live tree.
type Version struct {
	Snapshots []string    `json:"snapshots"` // that have it, oldest first
	Attr      fabric.Attr `json:"attr"`
}

// Restore copies a file or tree out of a snapshot.
type Restore struct {
	Portal   string `json:"portal"`
	Path     string `json:"path"`
	Snapshot string `json:"snapshot"`
	To       string `json:"to"` // path in the portal; existing files are replaced one by one
}

// Snapshots has the operations on snapshots. A spoke supports only History and Restore.
type Snapshots interface {
	Snapshots(ctx context.Context, ns string) ([]Snapshot, error)
	TakeSnapshot(ctx context.Context, s Snapshot) error
	DropSnapshot(ctx context.Context, s Snapshot) error
	Schedule(ctx context.Context, ns string) (Schedule, error)
	SetSchedule(ctx context.Context, s Schedule) error
	// History lists the versions of a path in a portal, oldest first.
	History(ctx context.Context, portal, path string) ([]Version, error)
	// Restore copies no data: the new files share the snapshot's content.
	Restore(ctx context.Context, r Restore) error
}

func snapshotRoutes(mux *http.ServeMux, n Node) {
	ask := func(path string, f func(ctx context.Context, q url.Values) (any, error)) {
		mux.HandleFunc("GET "+path, func(w http.ResponseWriter, r *http.Request) {
			v, err := f(r.Context(), r.URL.Query())
			send(w, v, err)
		})
	}
	ask("/v1/snapshots", func(ctx context.Context, q url.Values) (any, error) { return n.Snapshots(ctx, q.Get("namespace")) })
	ask("/v1/schedule", func(ctx context.Context, q url.Values) (any, error) { return n.Schedule(ctx, q.Get("namespace")) })
	ask("/v1/history", func(ctx context.Context, q url.Values) (any, error) {
		return n.History(ctx, q.Get("portal"), q.Get("path"))
	})
	post(mux, "/v1/snapshots", func(ctx context.Context, s *Snapshot) (any, error) { return nil, n.TakeSnapshot(ctx, *s) })
	post(mux, "/v1/snapshots/remove", func(ctx context.Context, s *Snapshot) (any, error) { return nil, n.DropSnapshot(ctx, *s) })
	post(mux, "/v1/schedule", func(ctx context.Context, s *Schedule) (any, error) { return nil, n.SetSchedule(ctx, *s) })
	post(mux, "/v1/restore", func(ctx context.Context, r *Restore) (any, error) { return nil, n.Restore(ctx, *r) })
}

func withNamespace(route, ns string) string {
	return route + "?" + url.Values{"namespace": {ns}}.Encode()
}

// Snapshots implements Node.
func (c *Client) Snapshots(ctx context.Context, ns string) ([]Snapshot, error) {
	return get[[]Snapshot](ctx, c, withNamespace("/v1/snapshots", ns))
}

// TakeSnapshot implements Node.
func (c *Client) TakeSnapshot(ctx context.Context, s Snapshot) error {
	return c.post(ctx, "/v1/snapshots", s, nil)
}

// DropSnapshot implements Node.
func (c *Client) DropSnapshot(ctx context.Context, s Snapshot) error {
	return c.post(ctx, "/v1/snapshots/remove", s, nil)
}

// Schedule implements Node.
func (c *Client) Schedule(ctx context.Context, ns string) (Schedule, error) {
	return get[Schedule](ctx, c, withNamespace("/v1/schedule", ns))
}

// SetSchedule implements Node.
func (c *Client) SetSchedule(ctx context.Context, s Schedule) error {
	return c.post(ctx, "/v1/schedule", s, nil)
}

// History implements Node.
func (c *Client) History(ctx context.Context, portal, path string) ([]Version, error) {
	return get[[]Version](ctx, c, withPath("/v1/history", portal, path))
}

// Restore implements Node.
func (c *Client) Restore(ctx context.Context, r Restore) error {
	return c.post(ctx, "/v1/restore", r, nil)
}
