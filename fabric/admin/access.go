package admin

import (
	"context"
	"net/http"
)

// Access is the owner and the mode of a directory or file in a portal.
type Access struct {
	Portal string `json:"portal"`
	Path   string `json:"path"`
	UID    uint32 `json:"uid"`
	GID    uint32 `json:"gid"`
	Mode   uint16 `json:"mode"` // permission, setuid, setgid and sticky bits
}

// AccessSetter is an optional interface of a Node that can change owners and modes.
type AccessSetter interface {
	// SetAccess acts as root, as chown and chmod together.
	SetAccess(ctx context.Context, a Access) error
}

func accessRoutes(mux *http.ServeMux, n Node) {
	if s, ok := n.(AccessSetter); ok {
		post(mux, "/v1/access", func(ctx context.Context, a *Access) (any, error) { return nil, s.SetAccess(ctx, *a) })
	}
}

// SetAccess implements AccessSetter.
func (c *Client) SetAccess(ctx context.Context, a Access) error {
	return c.post(ctx, "/v1/access", a, nil)
}
