package rest

import (
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/api"
)

func accessAuditRoutes() []Route {
	filters := []Parameter{
		{Name: "namespace", Type: "string", Help: "Only this namespace's entries. An admin of one namespace must name it."},
		{Name: "since", Type: "string", Help: "Only entries from this time on, in RFC 3339."},
		{Name: "until", Type: "string", Help: "Only entries before this time."},
		{Name: "site", Type: "string", Help: "Only this spoke's entries."},
		{Name: "user", Type: "string", Help: "Only those of this user name, S3 access key or user ID."},
		{Name: "protocol", Type: "string", Help: "Only those through this protocol."},
		{Name: "action", Type: "string", Help: "Only those with this action."},
		{Name: "path", Type: "string", Help: "Only those at or below this path of the namespace."},
		{Name: "refused", Type: "boolean", Help: "Only refusals."},
	}
	return []Route{
		route("GET /access-audit", "SearchAccesses", "GET /v1/access-audit", "Search the access audit, newest entry first. Without `since`, it covers 24 hours.",
			func(r *request, _ none) (api.AccessPage, error) {
				q, err := admin.ParseAccessQuery(r.URL.Query())
				if err != nil {
					return api.AccessPage{}, err
				}
				return r.node.SearchAccesses(r.ctx, q)
			}).with(limitParameter).with(filters...),
		route("GET /access-audit/export", "ExportAccesses", "GET /v1/access-audit/export", "Export the access audit as JSON lines, oldest entry first.",
			func(r *request, _ none) (stream, error) {
				q, err := admin.ParseAccessQuery(r.URL.Query())
				if err != nil {
					return stream{}, err
				}
				return stream{}, r.node.ExportAccesses(r.ctx, q, r)
			}).with(filters...),
	}
}
