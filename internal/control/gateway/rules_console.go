package gateway

import "github.com/spokefs/spokefs/fabric/admin"

func consoleRules() []Rule {
	return []Rule{
		{Route: "POST /v1/sign-in-links", Action: "session.link", Role: adminRole, Audit: change, Parse: ofUser(func(r *admin.SignInLinkRequest) string { return r.User })},
		{Route: "GET /v1/egress-price", Action: "price.get", Role: viewer},
		{Route: "POST /v1/egress-price", Action: "price.set", Role: operator, Audit: change, Parse: body[admin.EgressPrice](nil)},
	}
}
