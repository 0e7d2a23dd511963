package gateway

import "github.com/spokefs/spokefs/fabric/admin"

func residencyRules() []Rule {
	purge := inNamespace(func(p *admin.PurgeTarget) string { return p.Namespace })
	return []Rule{
		{Route: "GET /v1/residency", Action: "residency.show", Role: viewer, PerNamespace: true, Parse: namespaceParameter},
		{Route: "POST /v1/residency", Action: "residency.set", Role: adminRole, PerNamespace: true, Audit: change, Parse: inNamespace(func(r *admin.ResidencySetting) string { return r.Namespace })},
		{Route: "POST /v1/residency/discard", Action: "residency.discard", Role: adminRole, PerNamespace: true, Audit: change, Parse: purge},
		{Route: "POST /v1/residency/write-off", Action: "residency.write-off", Role: adminRole, PerNamespace: true, Audit: change, Parse: purge},
		{Route: "POST /v1/publish", Action: "spoke.publish", Role: operator, At: AnyNode, Parse: body[string](nil)},

		// Labels decide about the namespaces of everybody.
		{Route: "POST /v1/spokes/labels", Action: "spoke.label", Role: adminRole, Audit: change, Parse: body[admin.LabelSetting](nil)},
		{Route: "GET /v1/spokes/nodes", Action: "spoke.nodes", Role: viewer},
		{Route: "POST /v1/spokes/nodes/revoke", Action: "spoke.revoke-node", Role: adminRole, Audit: change, Parse: body[string](nil)},
	}
}
