package gateway

import "github.com/spokefs/spokefs/fabric/admin"

// dataRules are for the routes that describe directory trees.
func dataRules() []Rule {
	return []Rule{
		{Route: "POST /v1/totals", Action: "file.totals", Role: operator, PerNamespace: true, Parse: inPortal(func(r *admin.TotalsRequest) string { return r.Portal })},
		{Route: "POST /v1/sample", Action: "file.sample", Role: operator, PerNamespace: true, Parse: inPortal(func(s *admin.Subtree) string { return s.Portal })},
		{Route: "POST /v1/probe", Action: "cache.probe", Role: operator, PerNamespace: true, At: AnyNode, Parse: body(func(c *call, s *admin.Sample) {
			c.namespace, c.details = s.Namespace, nil
		})},
	}
}
