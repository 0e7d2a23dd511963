package api

import (
	"context"
	"net/http"
	"strconv"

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

// Residency returns a namespace's rule, the spokes that have had it, and the state of purges.
func (c *Client) Residency(ctx context.Context, namespace string) (Residency, error) {
	return get[Residency](ctx, c, at("/namespaces/%s/residency", namespace))
}

// PutResidency sets a namespace's rule. With dryRun it only reports which spokes that would bar or admit.
func (c *Client) PutResidency(ctx context.Context, namespace string, rule ResidencyRule, dryRun bool) (ResidencyEffect, error) {
	return put[ResidencyEffect](ctx, c, at("/namespaces/%s/residency", namespace).with("dry_run", strconv.FormatBool(dryRun)), rule)
}

// RemoveResidency removes a namespace's rule.
func (c *Client) RemoveResidency(ctx context.Context, namespace string) error {
	return c.delete(ctx, at("/namespaces/%s/residency", namespace))
}

// DiscardWrites has a barred spoke delete its unpublished writes to a namespace.
func (c *Client) DiscardWrites(ctx context.Context, namespace, spoke string) error {
	return c.do(ctx, http.MethodPost, at("/namespaces/%s/residency/discards", namespace), PurgeTarget{Spoke: spoke})
}

// WriteOff stops waiting for a node to confirm a purge, or without n.Node for all nodes of the spoke.
func (c *Client) WriteOff(ctx context.Context, namespace string, n SpokeNode) error {
	return c.do(ctx, http.MethodPost, at("/namespaces/%s/residency/write-offs", namespace), PurgeTarget{Spoke: n.Spoke, Node: n.Node})
}

// PutLabels replaces a spoke's labels. With dryRun it only reports which namespaces that would bar or admit.
func (c *Client) PutLabels(ctx context.Context, spoke string, l Labels, dryRun bool) (ResidencyEffect, error) {
	return put[ResidencyEffect](ctx, c, at("/spokes/%s/labels", spoke).with("dry_run", strconv.FormatBool(dryRun)), l)
}

// SpokeNodes lists the spoke nodes that have been given a disk key or were revoked.
func (c *Client) SpokeNodes(ctx context.Context) ([]admin.SpokeNode, error) {
	return list[admin.SpokeNode](ctx, c, at("/spoke-nodes"))
}

// RevokeNode makes the hub refuse one node for good, including its disk key.
func (c *Client) RevokeNode(ctx context.Context, n SpokeNode) error {
	return c.do(ctx, http.MethodPut, at("/spokes/%s/nodes/%s/revocation", n.Spoke, n.Node), nil)
}
