package api

import (
	"context"
	"net/http"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/system"
)

// The types of residency.
type (
	Labels          = system.Labels
	LabelValues     = system.LabelValues
	ResidencyRule   = system.ResidencyRule
	Residency       = admin.Residency
	ResidencyEffect = admin.ResidencyEffect
	PurgeTarget     = admin.PurgeTarget
)

// DiscardWrites has a barred spoke delete its unpublished writes to a namespace.
func (c *Client) DiscardWrites(ctx context.Context, namespace, spoke string) error {
	return c.do(ctx, http.MethodPost, at("/namespaces/%s/residency/discards", namespace), PurgeTarget{Spoke: spoke})
}

// WriteOff stops waiting for a node to confirm a purge, or without n.Node for all nodes of the spoke.
func (c *Client) WriteOff(ctx context.Context, namespace string, n SpokeNode) error {
	return c.do(ctx, http.MethodPost, at("/namespaces/%s/residency/write-offs", namespace), PurgeTarget{Spoke: n.Spoke, Node: n.Node})
}
