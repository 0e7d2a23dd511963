package spoke

import (
	"context"

	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/remote"
	"github.com/spokefs/spokefs/storage/transfer"
)

// Hub is a session with one namespace at the hub.
type Hub = remote.Hub

// Link is an open session and what the hub sent with it.
type Link struct {
	Hub    Hub
	Blobs  transfer.Blobs
	Info   namespace.Info
	Ticket namespace.Ticket
	Lease  rights.Lease
}

// Connector opens sessions of this node with one namespace.
type Connector interface {
	// Connect opens a session. If old.Epoch is not 0, old belongs to a dead process of this node, and if that session
	// still exists it continues under a new epoch with its W rights. Unavailable means try again; Denied means that the
	// spoke has no access grant.
	Connect(ctx context.Context, old namespace.Ticket) (Link, error)
}
