package admin

import (
	"context"
	"net/http"
)

// Attach makes a node a spoke of a further hub.
type Attach struct {
	Name  string `json:"name"` // its portals appear as NAME-PORTAL
	Token string `json:"token"`
	// PeerListen and PeerAdvertise are as in [spoke.peer], for the nodes that share their cache of this hub.
	PeerListen    string `json:"peer_listen,omitempty"`
	PeerAdvertise string `json:"peer_advertise,omitempty"`
}

// Detach ends an Attach.
type Detach struct {
	Name       string `json:"name"`
	AcceptLoss bool   `json:"accept_loss,omitempty"` // of writes that cannot be published
}

// AttachedHub is a further hub as a node sees it.
type AttachedHub struct {
	Name      string     `json:"name"`
	Node      string     `json:"node"` // this node's name there
	Portals   []string   `json:"portals"`
	Problem   string     `json:"problem,omitempty"`
	SiteCache *SiteCache `json:"site_cache,omitempty"`
}

// Drained is what a node has handed over.
type Drained struct {
	Bytes int64 `json:"bytes"` // of its cache, to other nodes
	Files int   `json:"files"` // published
}

// SiteNode is an optional interface of a Node that can change its place in the fabric while it serves.
type SiteNode interface {
	AttachHub(ctx context.Context, r Attach) (AttachedHub, error)
	DetachHub(ctx context.Context, r Detach) error
	// Drain prepares a spoke node's removal.
	Drain(ctx context.Context) (Drained, error)
}

func siteRoutes(mux *http.ServeMux, n Node) {
	if node, ok := n.(SiteNode); ok {
		post(mux, "/v1/hubs/attach", func(ctx context.Context, r *Attach) (any, error) { return node.AttachHub(ctx, *r) })
		post(mux, "/v1/hubs/detach", func(ctx context.Context, r *Detach) (any, error) { return nil, node.DetachHub(ctx, *r) })
		post(mux, "/v1/drain", func(ctx context.Context, _ *struct{}) (any, error) { return node.Drain(ctx) })
	}
}

// AttachHub implements SiteNode.
func (c *Client) AttachHub(ctx context.Context, r Attach) (h AttachedHub, err error) {
	err = c.post(ctx, "/v1/hubs/attach", r, decodeInto(&h))
	return h, err
}

// DetachHub implements SiteNode.
func (c *Client) DetachHub(ctx context.Context, r Detach) error {
	return c.post(ctx, "/v1/hubs/detach", r, nil)
}

// Drain implements SiteNode.
func (c *Client) Drain(ctx context.Context) (d Drained, err error) {
	err = c.post(ctx, "/v1/drain", struct{}{}, decodeInto(&d))
	return d, err
}
