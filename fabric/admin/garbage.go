package admin

import (
	"context"
	"net/http"
)

// Collector is what a hub offers about content that nothing names any more.
type Collector interface {
	// Garbage explains every byte of a namespace in the bucket. It changes nothing.
	Garbage(ctx context.Context, namespace string) (Garbage, error)
	// Collect finds garbage now, and deletes what was found long enough ago.
	Collect(ctx context.Context, namespace string) error
	// Undelete takes condemned packs back, all if none is named, and says how many.
	Undelete(ctx context.Context, u Undelete) (int, error)
}

// Garbage is what a namespace has in the bucket.
type Garbage struct {
	Kinds []GarbageKind `json:"kinds"`
	// Unknown names some objects that are registered nowhere, Missing some packs that are not there.
	Unknown      []string `json:"unknown,omitempty"`
	Missing      []string `json:"missing,omitempty"`
	MissingPacks int      `json:"missing_packs"`
}

// GarbageKind is one kind of objects: live, young, uploading, dead, thin, waiting, due, deleting or unknown.
type GarbageKind struct {
	Kind    string `json:"kind"`
	Objects int    `json:"objects"`
	Bytes   int64  `json:"bytes"`
	Live    int64  `json:"live"` // bytes of blobs in use
}

// Undelete names packs of a namespace by their keys in the bucket.
type Undelete struct {
	Namespace string   `json:"namespace"`
	Packs     []string `json:"packs"`
}

func collecting(mux *http.ServeMux, n Node) {
	post(mux, "/v1/garbage", func(ctx context.Context, name *string) (any, error) { return n.Garbage(ctx, *name) })
	post(mux, "/v1/garbage/collect", func(ctx context.Context, name *string) (any, error) { return nil, n.Collect(ctx, *name) })
	post(mux, "/v1/garbage/undelete", func(ctx context.Context, u *Undelete) (any, error) { return n.Undelete(ctx, *u) })
}

// Garbage implements Node.
func (c *Client) Garbage(ctx context.Context, namespace string) (g Garbage, err error) {
	err = c.post(ctx, "/v1/garbage", namespace, into(&g))
	return g, err
}

// Collect implements Node.
func (c *Client) Collect(ctx context.Context, namespace string) error {
	return c.post(ctx, "/v1/garbage/collect", namespace, nil)
}

// Undelete implements Node.
func (c *Client) Undelete(ctx context.Context, u Undelete) (n int, err error) {
	err = c.post(ctx, "/v1/garbage/undelete", u, into(&n))
	return n, err
}

// Requests counts those that a hub has made to its bucket since it started.
type Requests struct {
	Puts    int64 `json:"puts"`
	Gets    int64 `json:"gets"`
	Heads   int64 `json:"heads"`
	Deletes int64 `json:"deletes"`
	Lists   int64 `json:"lists"`
	// Fault is why the last PUT or GET failed, and what to do; empty if they did not.
	Fault string `json:"fault,omitempty"`
}

// All is their number.
func (r Requests) All() int64 { return r.Puts + r.Gets + r.Heads + r.Deletes + r.Lists }
