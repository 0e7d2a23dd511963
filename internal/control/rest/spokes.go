package rest

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/api"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/prefetch"
)

var (
	// nodeParameter also marks the routes that run at a spoke node.
	nodeParameter   = Parameter{Name: "node", Type: "string", Help: "One of the spoke's `nodes`. Required if it has several."}
	portalParameter = Parameter{Name: "portal", Type: "string", Help: "The portal.", Required: true}
)

func spokeRoutes() []Route {
	const spoke = "/spokes/{spoke}"
	all := []Route{
		collection("GET /spokes", "Spokes", "GET /v1/spokes", "List the spokes.", spokes, spokeName),
		item("GET "+spoke, "Spoke", "GET /v1/spokes", "Get a spoke.", spokes, spokeName),
		route("PUT "+spoke+"/grants/{namespace}", "PutGrant", "POST /v1/spokes/grant", "Create or replace a grant, and create the spoke if necessary.", putGrant).creates(),
		route("DELETE "+spoke+"/grants/{namespace}", "RemoveGrant", "POST /v1/spokes/grant", "Withdraw the spoke's access to a namespace.", func(r *request, _ none) (none, error) {
			return none{}, r.node.SetGrant(r.ctx, admin.Grant{Spoke: r.PathValue("spoke"), Grant: system.Grant{Namespace: r.namespace()}, Withdraw: true})
		}),
		route("POST "+spoke+"/join-tokens", "CreateJoinToken", "POST /v1/tokens", "Create a token with which nodes join the spoke.",
			func(r *request, j api.JoinRequest) (t api.JoinToken, err error) {
				t.Token, err = r.node.Token(r.ctx, admin.Join{Spoke: r.PathValue("spoke"), Grants: convert(j.Grants, grantRecord), TTL: cmp.Or(j.TTL, time.Hour), Uses: cmp.Or(j.Uses, 1)})
				return t, err
			}).answers(http.StatusCreated),
		route("PUT "+spoke+"/revocation", "RevokeSpoke", "POST /v1/spokes/revoke", "End the spoke's sessions, and stop renewing its certificates.",
			func(r *request, _ none) (none, error) { return none{}, r.node.Revoke(r.ctx, r.PathValue("spoke")) }),
	}
	byID := func(j api.WarmJob) string { return fmt.Sprintf("%020d", j.ID) }
	for _, r := range []Route{
		route("GET "+spoke+"/status", "SpokeStatus", "GET /v1/status", "Get the status of a spoke node.",
			func(r *request, _ none) (api.Status, error) { return r.node.Status(r.ctx) }),
		route("GET "+spoke+"/activity", "Activity", "GET /v1/activity", "Watch a spoke node, and get its throughput, jobs and hot paths.", activity).
			with(Parameter{Name: "for", Type: "string", Help: "How long, from `100ms` to `1m`. Default `1s`."}),
		collection("GET "+spoke+"/warm-jobs", "WarmJobs", "GET /v1/warm", "List the pins, the running warm-ups and the latest finished ones.", warmJobs, byID),
		item("GET "+spoke+"/warm-jobs/{job}", "WarmJob", "GET /v1/warm", "Get a warm-up or pin and its progress.", warmJobs, func(j api.WarmJob) string { return strconv.Itoa(j.ID) }),
		route("POST "+spoke+"/warm-jobs", "Warm", "POST /v1/warm", "Start to fetch a subtree into the cache.",
			func(r *request, w api.WarmRequest) (api.WarmJob, error) { return r.node.Warm(r.ctx, w) }).answers(http.StatusAccepted),
		route("POST "+spoke+"/warm-jobs/{job}/cancel", "CancelWarm", "POST /v1/warm/cancel", "Stop a warm-up. What it has fetched stays cached.",
			func(r *request, _ none) (api.WarmJob, error) { return withWarmJob(r, r.node.CancelWarm) }),
		route("POST "+spoke+"/warm-jobs/{job}/resume", "ResumeWarm", "POST /v1/warm/resume", "Run a warm-up again, fetching only what is missing.",
			func(r *request, _ none) (api.WarmJob, error) { return withWarmJob(r, r.node.ResumeWarm) }).answers(http.StatusAccepted),
		collection("GET "+spoke+"/pins", "Pins", "GET /v1/warm", "List the pins.", func(r *request) ([]api.WarmJob, error) {
			all, err := warmJobs(r)
			return slices.DeleteFunc(all, func(j api.WarmJob) bool { return !j.Pinned && !(j.Pin && j.Active()) }), err
		}, byID),
		route("PUT "+spoke+"/pins", "PutPin", "POST /v1/warm", "Pin a subtree, or refresh its pin.", func(r *request, _ none) (api.WarmJob, error) {
			return r.node.Warm(r.ctx, admin.WarmRequest{Subtree: r.subtree(), Pin: true})
		}).with(portalParameter, pathParameter).answers(http.StatusAccepted),
		route("DELETE "+spoke+"/pins", "RemovePins", "POST /v1/unpin", "Remove the pins at and below a path.", func(r *request, _ none) (none, error) {
			_, err := r.node.Unpin(r.ctx, r.subtree())
			return none{}, err
		}).with(portalParameter, pathParameter),
		route("POST "+spoke+"/evictions", "Evict", "POST /v1/evict", "Drop a subtree from the cache, except what is pinned.",
			func(r *request, s api.Subtree) (api.Evicted, error) { return r.node.Evict(r.ctx, s) }),
		route("POST "+spoke+"/drain", "Drain", "POST /v1/drain", "Hand a node's share of the site's cache to the other nodes, and publish its writes.",
			func(r *request, _ none) (admin.Drained, error) { return r.node.Drain(r.ctx) }),
		collection("GET "+spoke+"/prefetch", "PrefetchReports", "GET /v1/jobs", "List what prefetch does for the jobs that read at the node, by namespace.",
			func(r *request) ([]admin.PrefetchReport, error) { return r.node.Jobs(r.ctx) }, func(p admin.PrefetchReport) string { return p.Namespace }),
		route("GET "+spoke+"/explanation", "Explain", "GET /v1/explain", "Explain why a file is or is not in the cache.", func(r *request, _ none) (prefetch.Explanation, error) {
			return r.node.Explain(r.ctx, r.param("portal"), r.path())
		}).with(portalParameter, pathParameter),
		route("GET "+spoke+"/trace", "Trace", "GET /v1/trace", "Record the reads of the portal's namespace, as CSV.", trace).
			with(portalParameter, Parameter{Name: "for", Type: "string", Help: "How long, such as `30s`. Default: until the client disconnects."}),
		route("POST "+spoke+"/plans", "SubmitPlan", "POST /v1/plans", "Announce the order in which a job will read files. The body is a plan.",
			func(r *request, _ stream) (admin.PlanResult, error) { return r.node.SubmitPlan(r.ctx, r.Body) }),
	} {
		all = append(all, r.with(nodeParameter))
	}
	return all
}

func spokes(r *request) ([]api.Spoke, error) {
	all, err := r.node.Spokes(r.ctx)
	nodes := map[string][]string{}
	for _, l := range r.server.hub.SpokeLinks() {
		nodes[l.Spoke] = append(nodes[l.Spoke], strings.TrimPrefix(l.Name, l.Spoke+"/"))
	}
	return convert(all, func(s system.Spoke) api.Spoke {
		out := api.Spoke{Name: s.Name, Revoked: s.Revoked, Grants: convert(s.Grants, describeGrant), Nodes: append([]string{}, nodes[s.Name]...), Labels: s.Labels}
		for _, g := range s.Grants {
			if g.Barred {
				out.Barred = append(out.Barred, g.Namespace)
			}
		}
		return out
	}), err
}

func spokeName(s api.Spoke) string { return s.Name }

func describeGrant(g system.Grant) api.Grant {
	ids := func(r namespace.IDRange) api.IDRange { return api.IDRange(r) }
	return api.Grant{Namespace: g.Namespace, ReadOnly: g.ReadOnly, UIDs: convert(g.UIDs, ids), GIDs: convert(g.GIDs, ids), Bytes: g.Bytes, Protocols: g.Protocols}
}

func grantRecord(g api.Grant) system.Grant {
	ids := func(r api.IDRange) namespace.IDRange { return namespace.IDRange(r) }
	limits := namespace.Limits{UIDs: convert(g.UIDs, ids), GIDs: convert(g.GIDs, ids), Bytes: g.Bytes}
	return system.Grant{Namespace: g.Namespace, ReadOnly: g.ReadOnly, Limits: limits, Protocols: g.Protocols}
}

func putGrant(r *request, g api.Grant) (api.Grant, error) {
	if err := cmp.Or(r.authorize(""), r.named("namespace", &g.Namespace)); err != nil {
		return g, err
	}
	grants := func(r *request) ([]api.Grant, error) {
		s, err := find(r, "spoke", spokes, spokeName)
		return s.Grants, err
	}
	return upsert(r, "namespace", grants, func(g api.Grant) string { return g.Namespace }, func() error {
		return r.node.SetGrant(r.ctx, admin.Grant{Spoke: r.PathValue("spoke"), Grant: grantRecord(g)})
	})
}

func (r *request) subtree() admin.Subtree {
	return admin.Subtree{Portal: r.param("portal"), Path: r.path()}
}

func warmJobs(r *request) ([]api.WarmJob, error) { return r.node.WarmJobs(r.ctx) }

func withWarmJob(r *request, do func(context.Context, int) (api.WarmJob, error)) (api.WarmJob, error) {
	id, err := strconv.Atoi(r.PathValue("job"))
	if err != nil {
		return api.WarmJob{}, invalid("a job's ID is a number, got %.80q", r.PathValue("job"))
	}
	return do(r.ctx, id)
}

// duration returns the parameter "for".
func (r *request) duration(byDefault string) (time.Duration, error) {
	d, err := time.ParseDuration(cmp.Or(r.param("for"), byDefault))
	if err != nil || d < 0 {
		return 0, invalid("for must be a duration such as 30s, got %.80q", r.param("for"))
	}
	return d, nil
}

func activity(r *request, _ none) (api.Activity, error) {
	d, err := r.duration("1s")
	if err != nil {
		return api.Activity{}, err
	}
	return r.node.Activity(r.ctx, d)
}

func trace(r *request, _ none) (stream, error) {
	d, err := r.duration("0s")
	if err != nil {
		return stream{}, err
	}
	return stream{}, r.node.Trace(r.ctx, r.param("portal"), d, r)
}
