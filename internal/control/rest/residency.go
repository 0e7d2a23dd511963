package rest

import (
	"context"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/api"
)

var dryRunParameter = Parameter{Name: "dry_run", Type: "boolean", Help: "Only report which spokes the change would bar or admit."}

func residencyRoutes() []Route {
	const residency = "/namespaces/{namespace}/residency"
	return []Route{
		route("GET "+residency, "Residency", "GET /v1/residency", "Get the residency rule, the spokes that have had the namespace, and the state of purges.",
			func(r *request, _ none) (api.Residency, error) { return r.node.Residency(r.ctx, r.namespace()) }),
		route("PUT "+residency, "PutResidency", "POST /v1/residency", "Set the residency rule. Spokes that it bars lose their sessions and purge their caches.",
			func(r *request, rule api.ResidencyRule) (api.ResidencyEffect, error) {
				if rule.IsZero() { // an empty body must not lift a rule
					if err := r.authorize(r.namespace()); err != nil {
						return api.ResidencyEffect{}, err
					}
					return api.ResidencyEffect{}, invalid("a rule needs allow, deny or hub_only; use DELETE to remove it")
				}
				return r.node.SetResidency(r.ctx, admin.ResidencySetting{Namespace: r.namespace(), Rule: rule, DryRun: r.flag("dry_run")})
			}).with(dryRunParameter),
		route("DELETE "+residency, "RemoveResidency", "POST /v1/residency", "Remove the residency rule. The records stay.", func(r *request, _ none) (none, error) {
			_, err := r.node.SetResidency(r.ctx, admin.ResidencySetting{Namespace: r.namespace()})
			return none{}, err
		}),
		route("POST "+residency+"/discards", "DiscardWrites", "POST /v1/residency/discard", "Have a barred spoke delete its unpublished writes.",
			func(r *request, p api.PurgeTarget) (none, error) { return changePurge(r, p, r.node.DiscardWrites) }),
		route("POST "+residency+"/write-offs", "WriteOff", "POST /v1/residency/write-off", "Stop waiting for a node or a spoke to confirm a purge.",
			func(r *request, p api.PurgeTarget) (none, error) { return changePurge(r, p, r.node.WriteOff) }),

		route("PUT /spokes/{spoke}/labels", "PutLabels", "POST /v1/spokes/labels", "Replace the spoke's labels.",
			func(r *request, l api.Labels) (api.ResidencyEffect, error) {
				return r.node.SetLabels(r.ctx, admin.LabelSetting{Spoke: r.PathValue("spoke"), Labels: l, DryRun: r.flag("dry_run")})
			}).with(dryRunParameter),
		collection("GET /spoke-nodes", "SpokeNodes", "GET /v1/spokes/nodes", "List the spoke nodes that have been given a disk key or were revoked.",
			func(r *request) ([]admin.SpokeNode, error) { return r.node.SpokeNodes(r.ctx) }, func(n admin.SpokeNode) string { return n.Spoke + "/" + n.Node }),
		route("PUT /spokes/{spoke}/nodes/{node}/revocation", "RevokeNode", "POST /v1/spokes/nodes/revoke", "Refuse one node for good, including its disk key.",
			func(r *request, _ none) (none, error) {
				return none{}, r.node.RevokeNode(r.ctx, r.PathValue("spoke")+"/"+r.PathValue("node"))
			}),
	}
}

func changePurge(r *request, p api.PurgeTarget, change func(context.Context, admin.PurgeTarget) error) (none, error) {
	if err := r.named("namespace", &p.Namespace); err != nil {
		return none{}, err
	}
	return none{}, change(r.ctx, p)
}
