package ops

import (
	"context"

	"github.com/spokefs/spokefs/cmd/spokefs/control/gateway"
	"github.com/spokefs/spokefs/cmd/spokefs/control/rest"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/api"
	"github.com/spokefs/spokefs/internal/notice"
)

// residencyOps decide where namespaces may be cached.
func residencyOps() []Op {
	return []Op{
		{
			Call: "Residency(namespace string) Residency",
			Doc:  "returns a namespace's rule, the spokes that have had it, and the state of purges.",
			Rule: gateway.Rule{
				Route: "GET /v1/residency", Action: "residency.show",
				Role: viewer, PerNamespace: true,
				Parse: gateway.NamespaceParameter,
			},
			REST: []rest.Route{
				rest.Handle("GET /namespaces/{namespace}/residency", "Residency(namespace string) Residency",
					"Get the residency rule, the spokes that have had the namespace, and the state of purges.",
					func(r *request, _ none) (api.Residency, error) { return r.Node.Residency(r.Ctx, r.Namespace()) }),
			},
		},
		{
			Call: "SetResidency(r ResidencySetting) ResidencyEffect",
			Doc:  "replaces a namespace's rule.",
			Rule: gateway.Rule{
				Route: "POST /v1/residency", Action: "residency.set", Audit: change,
				Role: adminRole, PerNamespace: true,
				Parse: gateway.Scoped(residencyScope),
			},
			REST: []rest.Route{
				rest.Handle("PUT /namespaces/{namespace}/residency",
					"PutResidency(namespace string, rule ResidencyRule, dryRun bool) ResidencyEffect",
					"Set the residency rule. Spokes that it bars lose their sessions and purge their caches.",
					func(r *request, rule api.ResidencyRule) (api.ResidencyEffect, error) {
						if rule.IsZero() { // an empty body must not lift a rule
							if err := r.Authorize(r.Namespace()); err != nil {
								return api.ResidencyEffect{}, err
							}
							return api.ResidencyEffect{}, rest.Invalid("a rule needs allow, deny or hub_only; use DELETE to remove it")
						}
						return setResidency(r, rule)
					}).With(dryRunParameter),
				rest.Handle("DELETE /namespaces/{namespace}/residency", "RemoveResidency(namespace string)",
					"Remove the residency rule. The records stay.",
					func(r *request, _ none) (none, error) {
						_, err := setResidency(r, api.ResidencyRule{})
						return none{}, err
					}),
			},
		},
		{
			Call: "DiscardWrites(p PurgeTarget)",
			Doc:  "has the nodes of a barred spoke delete their unpublished writes to a namespace.",
			Rule: gateway.Rule{
				Route: "POST /v1/residency/discard", Action: "residency.discard", Audit: change,
				Role: adminRole, PerNamespace: true,
				Parse: gateway.InNamespace(func(p *admin.PurgeTarget) string { return p.Namespace }),
			},
			REST: []rest.Route{
				rest.Handle("POST /namespaces/{namespace}/residency/discards", "DiscardWrites",
					"Have a barred spoke delete its unpublished writes.",
					func(r *request, p api.PurgeTarget) (none, error) { return changePurge(r, p, r.Node.DiscardWrites) }),
			},
		},
		{
			Call: "WriteOff(p PurgeTarget)",
			Doc:  "stops waiting for a node to confirm a purge, or for all nodes of a spoke.",
			Rule: gateway.Rule{
				Route: "POST /v1/residency/write-off", Action: "residency.write-off", Audit: change,
				Role: adminRole, PerNamespace: true,
				Parse: gateway.InNamespace(func(p *admin.PurgeTarget) string { return p.Namespace }),
			},
			REST: []rest.Route{
				rest.Handle("POST /namespaces/{namespace}/residency/write-offs", "WriteOff",
					"Stop waiting for a node or a spoke to confirm a purge.",
					func(r *request, p api.PurgeTarget) (none, error) { return changePurge(r, p, r.Node.WriteOff) }),
			},
		},
		{
			Call: "SetLabels(l LabelSetting) ResidencyEffect",
			Doc:  "replaces a spoke's labels.",
			Rule: gateway.Rule{
				// Labels decide about the namespaces of everybody.
				Route: "POST /v1/spokes/labels", Action: "spoke.label", Audit: change,
				Role:  adminRole,
				Parse: gateway.Scoped(labelScope),
			},
			REST: []rest.Route{
				rest.Handle("PUT /spokes/{spoke}/labels", "PutLabels(spoke string, l Labels, dryRun bool) ResidencyEffect",
					"Replace the spoke's labels.",
					func(r *request, l api.Labels) (api.ResidencyEffect, error) {
						e, err := r.Node.SetLabels(r.Ctx, admin.LabelSetting{
							Spoke: r.PathValue("spoke"), Labels: l, DryRun: r.Flag("dry_run"),
						})
						return withWarningsSent(r, e), err
					}).With(dryRunParameter),
			},
		},
		{
			Call: "SpokeNodes() []SpokeNode",
			Doc:  "lists the nodes that have been given a disk key or were revoked.",
			Rule: gateway.Rule{
				Route: "GET /v1/spokes/nodes", Action: "spoke.nodes",
				Role: viewer,
			},
			REST: []rest.Route{
				rest.List("GET /spoke-nodes", "SpokeNodes() []admin.SpokeNode",
					"List the spoke nodes that have been given a disk key or were revoked.",
					func(r *request) ([]admin.SpokeNode, error) { return r.Node.SpokeNodes(r.Ctx) },
					func(n admin.SpokeNode) string { return n.Spoke + "/" + n.Node }),
			},
		},
		{
			Call: "RevokeNode(name string)",
			Doc:  "makes the hub refuse SPOKE/NODE for good, including its disk key.",
			Rule: gateway.Rule{
				Route: "POST /v1/spokes/nodes/revoke", Action: "spoke.revoke-node", Audit: change,
				Role:  adminRole,
				Parse: gateway.Body[string](),
			},
			REST: []rest.Route{
				rest.Handle("PUT /spokes/{spoke}/nodes/{node}/revocation", "RevokeNode(node SpokeNode)",
					"Refuse one node for good, including its disk key.",
					func(r *request, _ none) (none, error) {
						return none{}, r.Node.RevokeNode(r.Ctx, r.PathValue("spoke")+"/"+r.PathValue("node"))
					}),
			},
		},
	}
}

var dryRunParameter = rest.Parameter{Name: "dry_run", Type: "boolean", Help: "Only report which spokes the change would bar or admit."}

func residencyScope(r *admin.ResidencySetting) gateway.Scope {
	s := gateway.Scope{Namespace: r.Namespace}
	if r.DryRun {
		s.Action = "residency.preview"
	} else if r.Rule.IsZero() {
		s.Action = "residency.remove"
	}
	return s
}

func labelScope(l *admin.LabelSetting) (s gateway.Scope) {
	if l.DryRun {
		s.Action = "spoke.preview-labels"
	}
	return s
}

func setResidency(r *request, rule api.ResidencyRule) (api.ResidencyEffect, error) {
	e, err := r.Node.SetResidency(r.Ctx, admin.ResidencySetting{Namespace: r.Namespace(), Rule: rule, DryRun: r.Flag("dry_run")})
	return withWarningsSent(r, e), err
}

// withWarningsSent also sends the warnings of an applied change the way that those of all other operations take.
func withWarningsSent(r *request, e api.ResidencyEffect) api.ResidencyEffect {
	if e.Applied {
		notice.Send(r.Ctx, e.Warnings...)
	}
	return e
}

func changePurge(r *request, p api.PurgeTarget, change func(context.Context, admin.PurgeTarget) error) (none, error) {
	if err := r.Named("namespace", &p.Namespace); err != nil {
		return none{}, err
	}
	return none{}, change(r.Ctx, p)
}
