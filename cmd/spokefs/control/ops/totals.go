package ops

import (
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/spokefs/spokefs/cmd/spokefs/control/gateway"
	"github.com/spokefs/spokefs/cmd/spokefs/control/rest"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/api"
	"github.com/spokefs/spokefs/fabric/system"
)

// totalOps describe directory trees.
func totalOps() []Op {
	return []Op{
		{
			Call: "Totals(r TotalsRequest) []Total",
			Doc:  "returns what directories contain, without walking them.",
			Rule: gateway.Rule{
				Route: "POST /v1/totals", Action: "file.totals",
				Role: operator, PerNamespace: true,
				Parse: gateway.InPortal(func(r *admin.TotalsRequest) string { return r.Portal }),
			},
			REST: []rest.Route{
				rest.Handle("GET /portals/{portal}/total", "Total(portal, path string) Total",
					"Get the size and the number of files of a directory, as the hub last counted them.",
					total).
					With(pathParameter),
			},
		},
		{
			Call: "DiskUsage(r DiskUsageRequest) DiskUsage",
			Doc:  "walks a directory at the hub, and divides its files by subdirectory and by owner.",
			Rule: gateway.Rule{
				Route: "POST /v1/disk-usage", Action: "file.usage",
				Role: operator, PerNamespace: true,
				Parse: gateway.InNamespace(func(r *admin.DiskUsageRequest) string { return r.Namespace }),
			},
			REST: []rest.Route{
				rest.Handle("GET /namespaces/{namespace}/disk-usage", "DiskUsage(namespace, path string) admin.DiskUsage",
					"Count the files below a directory, by subdirectory and by owner.",
					func(r *request, _ none) (admin.DiskUsage, error) {
						return r.Node.DiskUsage(r.Ctx, admin.DiskUsageRequest{Namespace: r.Namespace(), Path: r.Path()})
					}).With(rest.Parameter{Name: "path", Type: "string", Help: "A directory of the namespace. Default: its root."}),
			},
		},
		{
			Call: "Sample(s Subtree) Sample",
			Doc:  "picks bytes of a tree at the hub.",
			Rule: gateway.Rule{
				Route: "POST /v1/sample", Action: "file.sample",
				Role: operator, PerNamespace: true,
				Parse: gateway.InPortal(func(s *admin.Subtree) string { return s.Portal }),
			},
			REST: []rest.Route{
				rest.Handle("GET /portals/{portal}/cached", "Cached(portal, path string) Cached",
					"Estimate how much of a directory each site has cached.",
					cached).With(pathParameter),
			},
		},
		{
			Call: "Probe(s Sample) []PointState",
			Doc:  "looks the points of a sample up in this node's cache.",
			Rule: gateway.Rule{
				Route: "POST /v1/probe", Action: "cache.probe",
				Role: operator, PerNamespace: true, At: gateway.AnyNode,
				Parse: gateway.Scoped(func(s *admin.Sample) gateway.Scope {
					return gateway.Scope{Namespace: s.Namespace, NoDetails: true}
				}),
			},
		},
	}
}

func directory(r *request) admin.Subtree { return admin.Subtree{Portal: r.Portal(), Path: r.Path()} }

func total(r *request, _ none) (api.Total, error) {
	all, err := r.Node.Totals(r.Ctx, admin.TotalsRequest{Subtree: directory(r)})
	if err != nil {
		return api.Total{}, err
	}
	return all[0], nil
}

// probe is one node's answer about a sample.
type probe struct {
	node   string // "" for the one that answers the request
	states []admin.PointState
	err    error
}

func cached(r *request, _ none) (api.Cached, error) {
	sample, err := r.Node.Sample(r.Ctx, directory(r))
	answer := api.Cached{Bytes: sample.Total.Bytes, Samples: len(sample.Points), Counted: sample.Total.Counted, Sites: []api.SiteCached{}}
	if err != nil || answer.Counted.IsZero() {
		return answer, err
	}
	spokes, err := r.Node.Spokes(r.Ctx)
	if err != nil {
		return answer, err
	}
	sites, probes := []string{system.HomeSpoke}, map[string][]*probe{system.HomeSpoke: {{}}}
	for _, s := range spokes {
		if _, ok := s.Granted(sample.Namespace); ok {
			sites = append(sites, s.Name)
		}
	}
	for _, l := range r.Hub.SpokeLinks() {
		probes[l.Spoke] = append(probes[l.Spoke], &probe{node: l.Name})
	}
	ctx, cancel := context.WithTimeout(r.Ctx, probeTime)
	defer cancel()
	var asking errgroup.Group
	asking.SetLimit(probesAtOnce)
	for _, site := range sites {
		for _, p := range probes[site] {
			asking.Go(func() error {
				p.states, p.err = r.Gateway.Client(r.Caller, p.node).Probe(ctx, sample)
				return nil
			})
		}
	}
	asking.Wait()
	for _, site := range sites {
		answer.Sites = append(answer.Sites, combineProbes(site, len(sample.Points), probes[site]))
	}
	return answer, nil
}

// combineProbes counts a point if any node of the site has it.
func combineProbes(spoke string, points int, probes []*probe) api.SiteCached {
	site := api.SiteCached{Spoke: spoke}
	if len(probes) == 0 {
		site.Error = "no node is connected"
	}
	var answers [][]admin.PointState
	for _, p := range probes {
		switch {
		case p.err != nil:
			site.Error = p.err.Error()
		case len(p.states) != points:
			site.Error = "node " + p.node + " sent a malformed answer"
		default:
			answers = append(answers, p.states)
		}
	}
	share := func(least admin.PointState) float64 {
		n := 0
		for i := range points {
			if slices.ContainsFunc(answers, func(states []admin.PointState) bool { return states[i] >= least }) {
				n++
			}
		}
		return float64(n) / float64(max(points, 1))
	}
	site.Nodes, site.Cached, site.Pinned = len(answers), share(admin.PointCached), share(admin.PointPinned)
	return site
}

const (
	probeTime    = 5 * time.Second // for all nodes together
	probesAtOnce = 64
)
