package admin

import (
	"context"
	"net/http"
)

// TreeRemoval names a file or a directory tree of a portal, other than its root.
type TreeRemoval struct {
	Portal  string `json:"portal"`
	Path    string `json:"path"`
	KeepDir bool   `json:"keep_dir,omitempty"` // remove only what is in the directory
}

// TreeRemover is an optional interface of a Node that can remove files.
type TreeRemover interface {
	// RemoveTree acts as root, and follows no symbolic link. A missing path is no error.
	RemoveTree(ctx context.Context, r TreeRemoval) error
}

func removalRoutes(mux *http.ServeMux, n Node) {
	if t, ok := n.(TreeRemover); ok {
		post(mux, "/v1/tree/remove", func(ctx context.Context, r *TreeRemoval) (any, error) { return nil, t.RemoveTree(ctx, *r) })
	}
}

// RemoveTree implements TreeRemover.
func (c *Client) RemoveTree(ctx context.Context, r TreeRemoval) error {
	return c.post(ctx, "/v1/tree/remove", r, nil)
}
