package admin

import (
	"context"
	"net/http"
)

// Collector has a hub's operations for garbage collection.
type Collector interface {
	// Garbage accounts for every byte of a namespace in the bucket. It changes nothing.
	Garbage(ctx context.Context, namespace string) (Garbage, error)
	// Collect finds garbage now, and deletes the garbage whose grace period is over.
	Collect(ctx context.Context, namespace string) error
	// Undelete recovers the named condemned packs, or all if none is named, and returns their number.
	Undelete(ctx context.Context, u Undelete) (int, error)
}

// Garbage describes a namespace's objects in the bucket.
type Garbage struct {
	Kinds []GarbageKind `json:"kinds"`
	// Unknown has samples of unregistered objects, and Missing of registered packs that do not exist.
	Unknown      []string `json:"unknown,omitempty"`
	Missing      []string `json:"missing,omitempty"`
	MissingPacks int      `json:"missing_packs"`
}

// GarbageKind totals one kind of object: live, young, uploading, dead, thin, waiting, due, deleting or unknown.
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

func garbageRoutes(mux *http.ServeMux, n Node) {
	post(mux, "/v1/garbage", func(ctx context.Context, name *string) (any, error) { return n.Garbage(ctx, *name) })
	post(mux, "/v1/garbage/collect", func(ctx context.Context, name *string) (any, error) { return nil, n.Collect(ctx, *name) })
	post(mux, "/v1/garbage/undelete", func(ctx context.Context, u *Undelete) (any, error) { return n.Undelete(ctx, *u) })
}

// Garbage implements Node.
func (c *Client) Garbage(ctx context.Context, namespace string) (g Garbage, err error) {
	err = c.post(ctx, "/v1/garbage", namespace, decodeInto(&g))
	return g, err
}

// Collect implements Node.
func (c *Client) Collect(ctx context.Context, namespace string) error {
	return c.post(ctx, "/v1/garbage/collect", namespace, nil)
}

// Undelete implements Node.
func (c *Client) Undelete(ctx context.Context, u Undelete) (n int, err error) {
	err = c.post(ctx, "/v1/garbage/undelete", u, decodeInto(&n))
	return n, err
}

// Requests counts the requests that a hub has made to its bucket since it started.
type Requests struct {
	Puts    int64 `json:"puts"`
	Gets    int64 `json:"gets"`
	Heads   int64 `json:"heads"`
	Deletes int64 `json:"deletes"`
	Lists   int64 `json:"lists"`
	// Fault says why the last PUT or GET failed and what to do. It is empty after a success.
	Fault string `json:"fault,omitempty"`
}

// All returns the total.
func (r Requests) All() int64 { return r.Puts + r.Gets + r.Heads + r.Deletes + r.Lists }
