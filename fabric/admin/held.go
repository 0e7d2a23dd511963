package admin

import (
	"context"
	"time"

	"github.com/spokefs/spokefs/fabric"
)

// Held is a file or directory that other sites are kept from: a spoke that is cut off may have changes of it
// that were acknowledged as durable.
type Held struct {
	Ino   fabric.Ino `json:"ino"`
	Path  string     `json:"path"` // empty if it has no name
	Node  string     `json:"node"`
	Since time.Time  `json:"since"`
	Until time.Time  `json:"until,omitzero"` // zero: until the node is back
}

// Loss says what is to be held no longer: all that is at or below Path.
type Loss struct {
	Namespace string `json:"namespace"`
	Path      string `json:"path"`
}

// AcceptLoss implements Node.
func (c *Client) AcceptLoss(ctx context.Context, l Loss) (released []Held, err error) {
	err = c.post(ctx, "/v1/held/revoke", l, into(&released))
	return released, err
}
