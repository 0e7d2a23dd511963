package ops

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strconv"

	"github.com/spokefs/spokefs/cmd/spokefs/control/gateway"
	"github.com/spokefs/spokefs/cmd/spokefs/control/rest"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/api"
	"github.com/spokefs/spokefs/prefetch"
)

// cacheOps fill and empty a node's cache, and show what prefetch does.
func cacheOps() []Op {
	return []Op{
		{
			Call: "WarmJobs() []WarmJob",
			Doc:  "lists the pins, the running jobs and the latest finished ones.",
			Rule: gateway.Rule{
				Route: "GET /v1/warm", Action: "warm.list",
				Role: viewer, PerNamespace: true, At: gateway.AnyNode,
				Filter: gateway.VisibleWarmJobs,
			},
			REST: []rest.Route{
				rest.List("GET /spokes/{spoke}/warm-jobs", "WarmJobs(node SpokeNode) []WarmJob",
					"List the pins, the running warm-ups and the latest finished ones.",
					warmJobs, byID).AtSpoke(),
				rest.Item("GET /spokes/{spoke}/warm-jobs/{job}", "WarmJob(node SpokeNode, job int) WarmJob",
					"Get a warm-up or pin and its progress.",
					warmJobs,
					func(j api.WarmJob) string { return strconv.Itoa(j.ID) }).AtSpoke(),
				rest.List("GET /spokes/{spoke}/pins", "Pins(node SpokeNode) []WarmJob",
					"List the pins.",
					func(r *request) ([]api.WarmJob, error) {
						all, err := warmJobs(r)
						return slices.DeleteFunc(all, func(j api.WarmJob) bool { return !j.Pinned && !(j.Pin && j.Active()) }), err
					},
					byID).AtSpoke(),
			},
		},
		{
			Call: "Warm(r WarmRequest) WarmJob",
			Doc:  "starts a warm-up or a pin. Pinning a subtree again refreshes its pin.",
			Rule: gateway.Rule{
				Route: "POST /v1/warm", Action: "warm.start", Audit: change,
				Role: operator, PerNamespace: true, At: gateway.AnyNode,
				Parse: gateway.InPortal(func(r *admin.WarmRequest) string { return r.Portal }),
			},
			REST: []rest.Route{
				rest.Handle("POST /spokes/{spoke}/warm-jobs", "Warm(node SpokeNode, r WarmRequest) WarmJob",
					"Start to fetch a subtree into the cache.",
					func(r *request, w api.WarmRequest) (api.WarmJob, error) {
						return r.Node.Warm(r.Ctx, w)
					}).Answers(http.StatusAccepted).AtSpoke(),
				rest.Handle("PUT /spokes/{spoke}/pins", "PutPin(node SpokeNode, s Subtree) WarmJob; portal=s.Portal path=s.Path",
					"Pin a subtree, or refresh its pin.",
					func(r *request, _ none) (api.WarmJob, error) {
						return r.Node.Warm(r.Ctx, admin.WarmRequest{Subtree: subtree(r), Pin: true})
					}).With(portalParameter, pathParameter).Answers(http.StatusAccepted).AtSpoke(),
			},
		},
		{
			Call: "CancelWarm(id int) WarmJob",
			Doc:  "stops a warm-up. What it has fetched stays cached.",
			Rule: gateway.Rule{
				Route: "POST /v1/warm/cancel", Action: "warm.cancel", Audit: change,
				Role: operator, PerNamespace: true, At: gateway.AnyNode,
				Parse: gateway.WarmJob,
			},
			REST: []rest.Route{
				rest.Handle("POST /spokes/{spoke}/warm-jobs/{job}/cancel", "CancelWarm(node SpokeNode, job int) WarmJob",
					"Stop a warm-up. What it has fetched stays cached.",
					func(r *request, _ none) (api.WarmJob, error) { return withWarmJob(r, r.Node.CancelWarm) }).AtSpoke(),
			},
		},
		{
			Call: "ResumeWarm(id int) WarmJob",
			Doc:  "runs a job again, fetching only what is missing.",
			Rule: gateway.Rule{
				Route: "POST /v1/warm/resume", Action: "warm.resume", Audit: change,
				Role: operator, PerNamespace: true, At: gateway.AnyNode,
				Parse: gateway.WarmJob,
			},
			REST: []rest.Route{
				rest.Handle("POST /spokes/{spoke}/warm-jobs/{job}/resume", "ResumeWarm(node SpokeNode, job int) WarmJob",
					"Run a warm-up again, fetching only what is missing.",
					func(r *request, _ none) (api.WarmJob, error) {
						return withWarmJob(r, r.Node.ResumeWarm)
					}).Answers(http.StatusAccepted).AtSpoke(),
			},
		},
		{
			Call: "Unpin(s Subtree) []WarmJob",
			Doc:  "removes the pins at and below a path, and returns them; NotExist if there is none.",
			Rule: gateway.Rule{
				Route: "POST /v1/unpin", Action: "warm.unpin", Audit: change,
				Role: operator, PerNamespace: true, At: gateway.AnyNode,
				Parse: gateway.InPortal(func(s *admin.Subtree) string { return s.Portal }),
			},
			REST: []rest.Route{
				rest.Handle("DELETE /spokes/{spoke}/pins", "RemovePins(node SpokeNode, s Subtree); portal=s.Portal path=s.Path",
					"Remove the pins at and below a path.",
					func(r *request, _ none) (none, error) {
						_, err := r.Node.Unpin(r.Ctx, subtree(r))
						return none{}, err
					}).With(portalParameter, pathParameter).AtSpoke(),
			},
		},
		{
			Call: "Evict(s Subtree) Evicted",
			Doc:  "drops a subtree's content from the cache, except what is pinned.",
			Rule: gateway.Rule{
				Route: "POST /v1/evict", Action: "warm.evict", Audit: change,
				Role: operator, PerNamespace: true, At: gateway.AnyNode,
				Parse: gateway.InPortal(func(s *admin.Subtree) string { return s.Portal }),
			},
			REST: []rest.Route{
				rest.Handle("POST /spokes/{spoke}/evictions", "Evict(node SpokeNode, s Subtree) Evicted",
					"Drop a subtree from the cache, except what is pinned.",
					func(r *request, s api.Subtree) (api.Evicted, error) { return r.Node.Evict(r.Ctx, s) }).AtSpoke(),
			},
		},
		{
			Call: "Jobs() []PrefetchReport",
			Doc:  "returns what prefetch does for the jobs that read at the node, by namespace.",
			Rule: gateway.Rule{
				Route: "GET /v1/jobs", Action: "prefetch.jobs",
				Role: viewer, PerNamespace: true, At: gateway.AnyNode,
				Filter: gateway.Only(func(r admin.PrefetchReport) string { return r.Namespace }),
			},
			REST: []rest.Route{
				rest.List("GET /spokes/{spoke}/prefetch", "PrefetchReports(node SpokeNode) []admin.PrefetchReport",
					"List what prefetch does for the jobs that read at the node, by namespace.",
					func(r *request) ([]admin.PrefetchReport, error) { return r.Node.Jobs(r.Ctx) },
					func(p admin.PrefetchReport) string { return p.Namespace }).AtSpoke(),
				rest.List("GET /hub/nodes/{node}/prefetch", "HubNodePrefetchReports(node string) []admin.PrefetchReport",
					"List what prefetch does for the jobs that read at a hub node. It needs the role in the whole hub.",
					func(r *request) ([]admin.PrefetchReport, error) {
						if err := r.Authorize(""); err != nil {
							return nil, err
						}
						return r.Node.At(r.PathValue("node")).Jobs(r.Ctx)
					},
					func(p admin.PrefetchReport) string { return p.Namespace }),
			},
		},
		{
			Call: "Explain(portal, path string) prefetch.Explanation",
			Doc:  "says why a file is or is not in the cache.",
			Rule: gateway.Rule{
				Route: "GET /v1/explain", Action: "prefetch.explain",
				Role: operator, PerNamespace: true, At: gateway.AnyNode,
				Parse: gateway.PortalParameter,
			},
			REST: []rest.Route{
				rest.Handle("GET /spokes/{spoke}/explanation",
					"Explain(node SpokeNode, s Subtree) prefetch.Explanation; portal=s.Portal path=s.Path",
					"Explain why a file is or is not in the cache.",
					func(r *request, _ none) (prefetch.Explanation, error) {
						return r.Node.Explain(r.Ctx, r.Param("portal"), r.Path())
					}).With(portalParameter, pathParameter).AtSpoke(),
			},
		},
		{
			Call: "Trace(portal string, duration time.Duration, w io.Writer)",
			Doc:  "writes the reads of a portal's namespace as CSV, for the given time or, if that is 0, until ctx ends.",
			Rule: gateway.Rule{
				Route: "GET /v1/trace", Action: "prefetch.trace",
				Role: operator, PerNamespace: true, At: gateway.AnyNode, Streams: true,
				Parse: gateway.PortalParameter,
			},
			REST: []rest.Route{
				rest.Handle("GET /spokes/{spoke}/trace", "Trace(node SpokeNode, portal string, d time.Duration, w io.Writer)",
					"Record the reads of the portal's namespace, as CSV.",
					trace).
					With(portalParameter, rest.Parameter{
						Name: "for", Type: "string", Help: "How long, such as `30s`. Default: until the client disconnects.",
					}).AtSpoke(),
			},
		},
		{
			Call: "SubmitPlan(doc io.Reader) PlanResult",
			Doc: "announces the order in which a job will read files. doc is the JSON document of docs/clients/plans.md. A plan " +
				"that is refused changes nothing.",
			Rule: gateway.Rule{
				Route: "POST /v1/plans", Action: "prefetch.plan",
				Role: operator, At: gateway.AnyNode,
			},
			REST: []rest.Route{
				rest.Handle("POST /spokes/{spoke}/plans", "SubmitPlan(node SpokeNode, plan io.Reader) admin.PlanResult",
					"Announce the order in which a job will read files. The body is a plan.",
					func(r *request, _ rest.Stream) (admin.PlanResult, error) { return r.Node.SubmitPlan(r.Ctx, r.Body) }).AtSpoke(),
			},
		},
	}
}

func subtree(r *request) admin.Subtree {
	return admin.Subtree{Portal: r.Param("portal"), Path: r.Path()}
}

func warmJobs(r *request) ([]api.WarmJob, error) { return r.Node.WarmJobs(r.Ctx) }

func withWarmJob(r *request, do func(context.Context, int) (api.WarmJob, error)) (api.WarmJob, error) {
	id, err := strconv.Atoi(r.PathValue("job"))
	if err != nil {
		return api.WarmJob{}, rest.Invalid("a job's ID is a number, got %.80q", r.PathValue("job"))
	}
	return do(r.Ctx, id)
}

func trace(r *request, _ none) (rest.Stream, error) {
	d, err := duration(r, "0s")
	if err != nil {
		return rest.Stream{}, err
	}
	return rest.Stream{}, r.Node.Trace(r.Ctx, r.Param("portal"), d, r)
}

var portalParameter = rest.Parameter{Name: "portal", Type: "string", Help: "The portal.", Required: true}

func byID(j api.WarmJob) string { return fmt.Sprintf("%020d", j.ID) }
