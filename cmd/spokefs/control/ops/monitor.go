package ops

import (
	"cmp"
	"time"

	"github.com/spokefs/spokefs/cmd/spokefs/control/gateway"
	"github.com/spokefs/spokefs/cmd/spokefs/control/rest"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/api"
)

// monitorOps show what nodes and users do.
func monitorOps() []Op {
	return []Op{
		{
			Call: "Status() Status",
			Doc:  "returns the node's state and problems.",
			Rule: gateway.Rule{
				Route: "GET /v1/status", Action: "status",
				Role: viewer, PerNamespace: true, At: gateway.AnyNode, WithoutQuorum: true,
				Filter: gateway.VisibleStatus,
			},
			REST: []rest.Route{
				rest.Handle("GET /status", "Status() Status",
					"Get the status of the hub node that answers.",
					func(r *request, _ none) (api.Status, error) { return r.Node.Status(r.Ctx) }),
				rest.Handle("GET /hub/nodes/{node}/status", "HubNodeStatus(node string) Status",
					"Get the status of a hub node. It needs the role in the whole hub.",
					func(r *request, _ none) (api.Status, error) {
						if err := r.Authorize(""); err != nil {
							return api.Status{}, err
						}
						return r.Node.At(r.PathValue("node")).Status(r.Ctx)
					}),
				rest.Handle("GET /spokes/{spoke}/status", "SpokeStatus(node SpokeNode) Status",
					"Get the status of a spoke node.",
					func(r *request, _ none) (api.Status, error) { return r.Node.Status(r.Ctx) }).AtSpoke(),
			},
		},
		{
			Call: "Fabric() Fabric",
			Doc:  "asks every node for its status. Only a hub node can.",
			Rule: gateway.Rule{
				Route: "GET /v1/fabric", Action: "status.fabric",
				Role: viewer, PerNamespace: true, WithoutQuorum: true,
				Filter: gateway.VisibleFabric,
			},
			REST: []rest.Route{
				rest.Handle("GET /fabric", "Fabric() Fabric",
					"Get the state of the hub and spoke nodes, and what to do about each problem. Traffic needs the role in the whole hub.",
					func(r *request, _ none) (api.Fabric, error) { return r.Node.Fabric(r.Ctx) }),
			},
		},
		{
			Call: "QuickFabric() Fabric",
			Doc:  "is Fabric for a view that is refreshed. A node that takes over a second has its last status, or the state unknown.",
			Rule: gateway.Rule{
				Route: "GET /v1/fabric/quick", Action: "status.quick-fabric",
				Role: viewer, PerNamespace: true, WithoutQuorum: true,
				Filter: gateway.VisibleFabric,
			},
			REST: []rest.Route{
				rest.Handle("GET /fabric/quick", "QuickFabric() Fabric",
					"Get the same as `/fabric` without waiting for slow nodes. After a second, such a node has its last status, "+
						"or the state `unknown`.",
					func(r *request, _ none) (api.Fabric, error) { return r.Node.QuickFabric(r.Ctx) }),
			},
		},
		{
			Call: "UsageHistory() UsageHistory",
			Doc:  "returns the capacity and the traffic of the last 30 days, as this hub node has recorded them.",
			Rule: gateway.Rule{
				Route: "GET /v1/usage-history", Action: "usage.history",
				Role: viewer, PerNamespace: true,
				Filter: gateway.VisibleHistory,
			},
			REST: []rest.Route{
				rest.Handle("GET /usage-history", "UsageHistory() admin.UsageHistory",
					"Get each namespace's size and each spoke's traffic on the last 30 days. Traffic needs the role in the whole hub.",
					func(r *request, _ none) (admin.UsageHistory, error) { return r.Node.UsageHistory(r.Ctx) }),
			},
		},
		{
			Call: "Activity(interval time.Duration) Activity",
			Doc:  "watches the node for an interval, and returns at its end.",
			Rule: gateway.Rule{
				// It names files, so viewers may not see it.
				Route: "GET /v1/activity", Action: "activity",
				Role: operator, At: gateway.AnyNode,
			},
			REST: []rest.Route{
				rest.Handle("GET /spokes/{spoke}/activity", "Activity(node SpokeNode, d time.Duration) Activity",
					"Watch a spoke node, and get its throughput, jobs and hot paths.",
					activity).
					With(rest.Parameter{Name: "for", Type: "string", Help: "How long, from `100ms` to `1m`. Default `1s`."}).AtSpoke(),
			},
		},
		{
			Call: "Audit(q AuditQuery) AuditPage",
			Doc:  "returns a page of the audit log, newest entry first.",
			Rule: gateway.Rule{
				Route: "GET /v1/audit", Action: "audit.read",
				Role: adminRole, PerNamespace: true, PerTenant: true, At: gateway.AnyNode,
				Parse: gateway.AuditQuery,
			},
			REST: []rest.Route{
				rest.Handle("GET /audit", "Audit(q AuditQuery) AuditPage",
					"Read the audit log, newest entry first.",
					readAudit).With(rest.LimitParameter, rest.AfterParameter,
					rest.Parameter{Name: "user", Type: "string", Help: "Only this user's entries."},
					rest.Parameter{
						Name: "namespace", Type: "string", Help: "Only this namespace's entries. An admin of one namespace must name it.",
					},
					rest.Parameter{Name: "refused", Type: "boolean", Help: "Only refusals."},
					rest.Parameter{Name: "since", Type: "string", Help: "Only entries from this time on, in RFC 3339."}),
			},
		},
		{
			Call: "SearchAccesses(q AccessQuery) AccessPage",
			Doc: "returns the newest entries of the access audit that match. It looks at the 24 hours before the query's end, " +
				"unless that has Since.",
			Rule: gateway.Rule{
				Route: "GET /v1/access-audit", Action: "access-audit.search",
				Role: adminRole, PerNamespace: true,
				Parse: gateway.NamespaceParameter,
			},
			REST: []rest.Route{
				rest.Handle("GET /access-audit", "SearchAccesses(q AccessQuery) AccessPage",
					"Search the access audit, newest entry first. Without `since`, it covers 24 hours.",
					func(r *request, _ none) (api.AccessPage, error) {
						q, err := admin.ParseAccessQuery(r.URL.Query())
						if err != nil {
							return api.AccessPage{}, err
						}
						return r.Node.SearchAccesses(r.Ctx, q)
					}).With(rest.LimitParameter).With(accessFilters...),
			},
		},
		{
			Call:   "ExportAccesses(q AccessQuery, w io.Writer)",
			Doc:    "writes all entries of the access audit that match as JSON lines, oldest first.",
			ByHand: true,
			Rule: gateway.Rule{
				Route: "GET /v1/access-audit/export", Action: "access-audit.export",
				Role: adminRole, PerNamespace: true,
				Parse: gateway.NamespaceParameter,
			},
			REST: []rest.Route{
				rest.Handle("GET /access-audit/export", "ExportAccesses",
					"Export the access audit as JSON lines, oldest entry first.",
					func(r *request, _ none) (rest.Stream, error) {
						q, err := admin.ParseAccessQuery(r.URL.Query())
						if err != nil {
							return rest.Stream{}, err
						}
						return rest.Stream{}, r.Node.ExportAccesses(r.Ctx, q, r)
					}).With(accessFilters...),
			},
		},
		{
			Call: "EgressPrice() EgressPrice",
			Doc:  "returns the price at which the console shows the cost of traffic.",
			Rule: gateway.Rule{
				Route: "GET /v1/egress-price", Action: "price.get",
				Role: viewer,
			},
			REST: []rest.Route{
				rest.Handle("GET /egress-price", "EgressPrice() EgressPrice",
					"Get the price at which the console shows the cost of traffic.",
					func(r *request, _ none) (api.EgressPrice, error) { return r.Node.EgressPrice(r.Ctx) }),
			},
		},
		{
			Call: "SetEgressPrice(p EgressPrice)",
			Doc:  "sets the price at which the console shows the cost of traffic.",
			Rule: gateway.Rule{
				Route: "POST /v1/egress-price", Action: "price.set", Audit: change,
				Role:  operator,
				Parse: gateway.Body[admin.EgressPrice](),
			},
			REST: []rest.Route{
				rest.Handle("PUT /egress-price", "PutEgressPrice(p EgressPrice) EgressPrice",
					"Set the price at which the console shows the cost of traffic.",
					func(r *request, p api.EgressPrice) (api.EgressPrice, error) {
						return p, r.Node.SetEgressPrice(r.Ctx, p)
					}),
			},
		},
	}
}

func readAudit(r *request, _ none) (api.AuditPage, error) {
	q, err := admin.ParseAuditQuery(r.URL.Query())
	if err != nil {
		return api.AuditPage{}, err
	}
	return r.Node.Audit(r.Ctx, q)
}

// duration returns the parameter "for".
func duration(r *request, byDefault string) (time.Duration, error) {
	d, err := time.ParseDuration(cmp.Or(r.Param("for"), byDefault))
	if err != nil || d < 0 {
		return 0, rest.Invalid("for must be a duration such as 30s, got %.80q", r.Param("for"))
	}
	return d, nil
}

func activity(r *request, _ none) (api.Activity, error) {
	d, err := duration(r, "1s")
	if err != nil {
		return api.Activity{}, err
	}
	return r.Node.Activity(r.Ctx, d)
}

var accessFilters = []rest.Parameter{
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
