package rest

import (
	"context"
	"encoding/base64"
	"errors"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/api"
	"github.com/spokefs/spokefs/fabric/system"
)

const (
	probeTime    = 5 * time.Second // for all nodes together
	probesAtOnce = 64
)

func directoryRoutes() []Route {
	const portal = "/portals/{portal}"
	return []Route{
		route("GET "+portal+"/entries", "Entries", "GET /v1/list", "List a directory, by name.", entries).
			with(limitParameter, afterParameter, pathParameter, Parameter{Name: "from", Type: "string", Help: "Leave out the names that sort before this one."}),
		route("GET "+portal+"/total", "Total", "POST /v1/totals", "Get the size and the number of files of a directory, as the hub last counted them.", total).
			with(pathParameter),
		route("GET "+portal+"/cached", "Cached", "POST /v1/sample", "Estimate how much of a directory each site has cached.", cached).with(pathParameter),
	}
}

func (r *request) directory() admin.Subtree { return admin.Subtree{Portal: r.portal(), Path: r.path()} }

// entries reads only the page that was asked for, however large the directory is.
func entries(r *request, _ none) (page api.Page[api.Entry], err error) {
	after, limit, err := r.paging()
	if err != nil {
		return page, err
	}
	from := r.param("from")
	if after != "" {
		from = max(from, after+"\x00")
	}
	files, err := r.node.ListPage(r.ctx, r.portal(), r.path(), from, limit+1)
	if err != nil {
		return page, err
	}
	if len(files) > limit {
		files, page.Next = files[:limit], base64.RawURLEncoding.EncodeToString([]byte(files[limit-1].Name))
	}
	page.Items = convert(files, describeEntry)
	return page, addTotals(r, files, page.Items)
}

func addTotals(r *request, files []admin.File, items []api.Entry) error {
	request := admin.TotalsRequest{Subtree: admin.Subtree{Portal: r.portal()}}
	var places []int
	for i, f := range files {
		if f.Attr.Type == fabric.TypeDir {
			request.Inodes, places = append(request.Inodes, f.Attr.Ino), append(places, i)
		}
	}
	if len(places) == 0 {
		return nil
	}
	totals, err := r.node.Totals(r.ctx, request)
	if errors.Is(err, fabric.NotExist) { // the portal is new, or of an attached hub
		return nil
	}
	for i, t := range totals {
		if !t.Counted.IsZero() {
			items[places[i]].Total = &t
		}
	}
	return err
}

func total(r *request, _ none) (api.Total, error) {
	all, err := r.node.Totals(r.ctx, admin.TotalsRequest{Subtree: r.directory()})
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
	sample, err := r.node.Sample(r.ctx, r.directory())
	answer := api.Cached{Bytes: sample.Total.Bytes, Samples: len(sample.Points), Counted: sample.Total.Counted, Sites: []api.SiteCached{}}
	if err != nil || answer.Counted.IsZero() {
		return answer, err
	}
	spokes, err := r.node.Spokes(r.ctx)
	if err != nil {
		return answer, err
	}
	sites, probes := []string{system.HomeSpoke}, map[string][]*probe{system.HomeSpoke: {{}}}
	for _, s := range spokes {
		if _, ok := s.Granted(sample.Namespace); ok {
			sites = append(sites, s.Name)
		}
	}
	for _, l := range r.server.hub.SpokeLinks() {
		probes[l.Spoke] = append(probes[l.Spoke], &probe{node: l.Name})
	}
	ctx, cancel := context.WithTimeout(r.ctx, probeTime)
	defer cancel()
	var asking errgroup.Group
	asking.SetLimit(probesAtOnce)
	for _, site := range sites {
		for _, p := range probes[site] {
			asking.Go(func() error {
				p.states, p.err = r.server.gateway.Client(r.caller, p.node).Probe(ctx, sample)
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
