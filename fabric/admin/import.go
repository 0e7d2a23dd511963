package admin

import (
	"context"
	"net/http"

	"github.com/spokefs/spokefs/fabric/namespace"
)

// Importer has a hub's operations for importing other buckets.
type Importer interface {
	// Import starts, resumes or pauses an import. The hub does the work in the background.
	Import(ctx context.Context, r ImportRequest) error
	// Imports returns the progress of a namespace's imports.
	Imports(ctx context.Context, ns string) ([]namespace.Import, error)
}

// ImportRequest names an import of a namespace.
type ImportRequest struct {
	Namespace string               `json:"namespace"`
	Spec      namespace.ImportSpec `json:"spec"`
	Pause     bool                 `json:"pause"`
}

func importRoutes(mux *http.ServeMux, n Node) {
	post(mux, "/v1/imports", func(ctx context.Context, r *ImportRequest) (any, error) { return nil, n.Import(ctx, *r) })
	post(mux, "/v1/imports/list", func(ctx context.Context, ns *string) (any, error) { return n.Imports(ctx, *ns) })
}

// Import implements Node.
func (c *Client) Import(ctx context.Context, r ImportRequest) error {
	return c.post(ctx, "/v1/imports", r, nil)
}

// Imports implements Node.
func (c *Client) Imports(ctx context.Context, ns string) (all []namespace.Import, err error) {
	err = c.post(ctx, "/v1/imports/list", ns, decodeInto(&all))
	return all, err
}
