package ops

import (
	"cmp"
	"path"

	"github.com/spokefs/spokefs/cmd/spokefs/control/gateway"
	"github.com/spokefs/spokefs/cmd/spokefs/control/rest"
	"github.com/spokefs/spokefs/fabric/api"
	"github.com/spokefs/spokefs/fabric/system"
)

// portalOps manage portals.
func portalOps() []Op {
	return []Op{
		{
			Call: "Portals() []system.Portal",
			Doc:  "lists the portals.",
			Rule: gateway.Rule{
				Route: "GET /v1/portals", Action: "portal.list",
				Role: viewer, PerNamespace: true,
				Filter: gateway.Only(func(p system.Portal) string { return p.Namespace }),
			},
			REST: []rest.Route{
				rest.List("GET /portals", "Portals() []Portal",
					"List the portals.",
					portals, portalName),
				rest.Item("GET /portals/{portal}", "Portal(portal string) Portal",
					"Get a portal.",
					portals, portalName),
			},
		},
		{
			Call: "SetPortal(p system.Portal)",
			Doc:  "creates a portal or replaces all of its options.",
			Rule: gateway.Rule{
				Route: "POST /v1/portals", Action: "portal.set", Audit: change,
				Role: adminRole, PerNamespace: true,
				Parse: gateway.SetPortal,
			},
			REST: []rest.Route{
				rest.Handle("PUT /portals/{portal}", "PutPortal(p Portal) Portal; portal=p.Name",
					"Create or replace a portal.",
					putPortal).Creates(),
			},
		},
		{
			Call: "RemovePortal(name string)",
			Doc:  "removes a portal. Its files stay in the namespace.",
			Rule: gateway.Rule{
				Route: "POST /v1/portals/remove", Action: "portal.remove", Audit: change,
				Role: adminRole, PerNamespace: true,
				Parse: gateway.InPortal(gateway.Itself),
			},
			REST: []rest.Route{
				rest.Handle("DELETE /portals/{portal}", "RemovePortal(portal string)",
					"Remove a portal. Its files stay in the namespace.",
					func(r *request, _ none) (none, error) {
						return rest.RemoveExisting(r, "portal", portals, portalName, r.Node.RemovePortal)
					}),
			},
		},
	}
}

func portals(r *request) ([]api.Portal, error) {
	all, err := r.Node.Portals(r.Ctx)
	return convert(all, portalToAPI), err
}

func portalName(p api.Portal) string { return p.Name }

func putPortal(r *request, p api.Portal) (api.Portal, error) {
	if err := cmp.Or(r.Authorize(p.Namespace), r.Named("portal", &p.Name), refuseEmpty("protocols", p.Protocols)); err != nil {
		return p, err
	}
	if p.Durable != "" && p.Durable != "hub" && p.Durable != "spoke" {
		return p, rest.Invalid("durable must be hub or spoke, got %.80q", p.Durable)
	}
	if p.Namespace == "" {
		return p, rest.Invalid("namespace is required")
	}
	p.Path = path.Join("/", p.Path)
	return rest.Upsert(r, "portal", portals, portalName, func() error { return r.Node.SetPortal(r.Ctx, portalFromAPI(p)) })
}
