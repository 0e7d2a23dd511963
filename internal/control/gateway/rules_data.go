package gateway

import "github.com/spokefs/spokefs/fabric/admin"

// dataRules are for the routes that describe directory trees, and who has used them.
func dataRules() []Rule {
	return []Rule{
		{Route: "GET /v1/access-audit", Action: "access-audit.search", Role: adminRole, PerNamespace: true, Parse: namespaceParameter},
		{Route: "GET /v1/access-audit/export", Action: "access-audit.export", Role: adminRole, PerNamespace: true, Parse: namespaceParameter},
		{Route: "POST /v1/totals", Action: "file.totals", Role: operator, PerNamespace: true, Parse: inPortal(func(r *admin.TotalsRequest) string { return r.Portal })},
		{Route: "POST /v1/sample", Action: "file.sample", Role: operator, PerNamespace: true, Parse: inPortal(func(s *admin.Subtree) string { return s.Portal })},
		{Route: "POST /v1/probe", Action: "cache.probe", Role: operator, PerNamespace: true, At: AnyNode, Parse: body(func(c *call, s *admin.Sample) {
			c.namespace, c.details = s.Namespace, nil
		})},
	}
}
