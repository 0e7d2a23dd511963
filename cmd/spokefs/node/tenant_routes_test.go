package node

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spokefs/spokefs/cmd/spokefs/control/gateway"
	"github.com/spokefs/spokefs/cmd/spokefs/control/ops"
	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/api"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/internal/testenv"
)

// The admin of tenant acme calls every route. Each kind of thing exists under each of these names.
const (
	ownName    = "acme-own"
	knownName  = "zeta-known"  // another tenant's, which the caller names in requests
	hiddenName = "zeta-hidden" // another tenant's, which no request has
)

// populate gives a tenant one thing of each kind under a name. The portal exports the namespace exported.
func (f *testFabric) populate(tenant, name, exported string) {
	f.t.Helper()
	t, ctx, hub := f.t, f.t.Context(), f.hubs[0].socket
	noError(t, hub.CreateNamespaceWith(ctx, admin.NewNamespace{Name: name, Tenant: tenant, Bytes: 1 << 30}))
	noError(t, hub.SetPortal(ctx, system.Portal{Name: name, Namespace: exported, Path: "/"}))
	noError(t, hub.Write(ctx, name, "/"+exported, strings.NewReader(exported)))
	noError(t, hub.TakeSnapshot(ctx, admin.Snapshot{Namespace: name, Name: name, Path: "/"}))
	noError(t, hub.SetGroup(ctx, admin.UserGroup{Name: name, Tenant: tenant}))
	noError(t, hub.SetUser(ctx, admin.User{Name: name, Tenant: tenant, Roles: roles("admin"), Groups: []string{name}}))
	noError(t, hub.SetKey(ctx, system.Key{Access: name, Secret: "the-secret-of-" + hiddenName, Tenant: tenant}))
}

func (f *testFabric) token(user, name string) string {
	f.t.Helper()
	return got(f.hubs[0].socket.CreateAPIToken(f.t.Context(), admin.TokenRequest{User: user, Name: name, TTL: time.Hour})).must(f.t).Secret
}

// names fills the arguments of a request.
type names struct{ tenant, namespace, portal, other string }

func (n names) of(argument string) string {
	switch argument {
	case "tenant":
		return n.tenant
	case "namespace":
		return n.namespace
	case "portal":
		return n.portal
	case "spoke":
		return "west"
	case "node":
		return "hub-1"
	case "path":
		return "/"
	case "for":
		return "1ns"
	case "id":
		return n.namespace + ".00000000000000000000000000000001.1.1.1.make"
	}
	return n.other
}

// fields returns a body with the arguments of all routes together.
func (n names) fields() map[string]any {
	all := map[string]any{
		"grant": map[string]any{"namespace": n.namespace}, "password": "a long enough password", "ttl_ns": time.Hour, "bytes": 1 << 20, "mode": "700",
		"secret": "a long enough secret", "secret_access_key": "a long enough secret", "force": true, "accept_loss": true, "source": "s3://none",
	}
	for name := range strings.FieldsSeq("tenant namespace portal spoke path name user group access snapshot") {
		all[name] = n.of(name)
	}
	return all
}

// probe makes requests for one route without knowing its arguments. It finds the form of the body from the complaints of
// the JSON decoder, so it also covers routes that are added later.
type probe struct {
	method, path string
	parameters   []string
	target       string
	changes      bool
	scalar       string   // the body is this argument, and not an object
	unknown      []string // fields that the body must not have
}

var (
	pathVariable = regexp.MustCompile(`\{\w+\}`)
	badField     = regexp.MustCompile(`unknown field \\"(\w+)\\"|Go struct field [\w.]*\.(\w+) of type`)
	badBody      = regexp.MustCompile(`cannot unmarshal object into Go value of type ([\w.]+)`)
)

func (p *probe) request(n names, job string) string {
	path := pathVariable.ReplaceAllStringFunc(p.path, func(v string) string {
		if v == "{job}" && strings.Contains(p.path, "warm") {
			return job
		}
		return n.of(strings.Trim(v, "{}"))
	})
	query := url.Values{}
	for _, name := range p.parameters {
		query.Set(name, n.of(name))
	}
	fields := n.fields()
	maps.DeleteFunc(fields, func(name string, _ any) bool { return slices.Contains(p.unknown, name) })
	body, _ := json.Marshal(fields)
	switch {
	case p.method == http.MethodGet:
		body = nil
	case p.scalar == "job":
		body = []byte(job)
	case p.scalar != "":
		body, _ = json.Marshal(n.of(p.scalar))
	}
	return fmt.Sprintf("%s %s?%s %s", p.method, path, query.Encode(), body)
}

// learn adapts the body to a complaint, and reports whether there was one.
func (p *probe) learn(answer string) bool {
	if m := badField.FindStringSubmatch(answer); m != nil && !slices.Contains(p.unknown, strings.ToLower(m[1]+m[2])) {
		p.unknown = append(p.unknown, strings.ToLower(m[1]+m[2]))
		return true
	}
	m := badBody.FindStringSubmatch(answer)
	if m == nil || p.scalar != "" {
		return false
	}
	if p.scalar = map[string]string{"string": "name", "fabric.OpID": "id"}[m[1]]; p.scalar == "" {
		p.scalar = "job" // a number
	}
	return true
}

// probes has every row of both tables, with the routes that remove something last.
func probes() (all []*probe) {
	for _, r := range ops.Rules() {
		p := probe{changes: r.Audit != ""}
		if p.method, p.path, _ = strings.Cut(r.Route, " "); p.method != http.MethodPost {
			p.parameters = strings.Fields("tenant namespace portal path user for")
		}
		if all = append(all, new(p)); r.At == gateway.AnyNode {
			p.target = "west"
			all = append(all, &p)
		}
	}
	for _, r := range ops.Routes() {
		p := &probe{method: r.Method, path: api.Prefix + r.Path, changes: r.Method != http.MethodGet}
		for _, q := range r.Parameters {
			if q.Required || slices.Contains(strings.Fields("tenant namespace portal path user for"), q.Name) {
				p.parameters = append(p.parameters, q.Name)
			}
		}
		all = append(all, p)
	}
	removes := func(p *probe) int {
		return strings.Count(p.method+p.path, "DELETE") + strings.Count(p.path, "remove")
	}
	slices.SortStableFunc(all, func(a, b *probe) int { return removes(a) - removes(b) })
	return all
}

// boundary is a hub and a shared spoke, with the tenants acme and knownName.
type boundary struct {
	*testFabric
	curl    rawClient
	west    *fabricNode
	bearer  string // a token of acme's admin
	tokens  int
	zetaJob string
}

func newBoundary(t *testing.T) *boundary {
	master := filepath.Join(t.TempDir(), "master")
	noError(t, os.WriteFile(master, []byte(strings.Repeat("1", 64)), 0o600))
	b := &boundary{testFabric: newFabric(t, 1, withAPI+fmt.Sprintf("encryption.key_file = %q\n", master))}
	hub, ctx := b.hubs[0], t.Context()
	for _, name := range []string{"acme", knownName, hiddenName} {
		noError(t, hub.socket.SetTenant(ctx, admin.Tenant{Name: name}))
	}
	b.populate(knownName, hiddenName, hiddenName)
	b.populate(knownName, knownName, hiddenName)
	b.populate("acme", ownName, ownName)
	b.namespace(hiddenName + "-hub")
	b.user(hiddenName+"-hub", "admin", "")
	noError(t, hub.socket.SetUser(ctx, admin.User{Name: "boss", Tenant: "acme", Roles: roles("admin")}))
	noError(t, hub.socket.SetGrant(ctx, admin.Grant{Spoke: hiddenName, Grant: system.Grant{Namespace: hiddenName}}))
	b.west, b.curl = b.spoke("west", ownName, knownName, hiddenName, hiddenName+"-hub"), b.raw(hub)
	if status, answer, _ := b.curl.do(b.token(hiddenName+"-hub", "labels"), `PUT /api/v1/spokes/west/labels {"country":"fr"}`); status != http.StatusOK {
		t.Fatalf("the hub's admin labels a spoke: %s", answer)
	}
	for _, n := range []*fabricNode{hub, b.west} {
		for _, portal := range []string{hiddenName, ownName} { // the jobs 1 and 2
			got(n.socket.Warm(ctx, admin.WarmRequest{Portal: portal, Path: "/", Pin: true})).must(t)
			noError(t, n.socket.Read(ctx, portal, "/"+portal, &strings.Builder{}))
		}
		harness.Eventually(t, "the pins are complete", func() error {
			if jobs, err := n.socket.WarmJobs(ctx); err != nil || slices.ContainsFunc(jobs, admin.WarmJob.Active) {
				return fmt.Errorf("%+v, %v", jobs, err)
			}
			return nil
		})
	}
	noError(t, hub.socket.Rotate(ctx, admin.Rotation{Tenant: knownName}))
	b.token(hiddenName, hiddenName)
	b.zetaJob = got(b.client(b.token(knownName, knownName), hub).Scrub(ctx, hiddenName, api.ScrubRequest{})).must(t).ID
	b.signIn()
	return b
}

func (b *boundary) signIn() {
	b.tokens++
	b.bearer = b.token("boss", fmt.Sprint("token-", b.tokens))
}

// try makes a probe's request as acme's admin.
func (b *boundary) try(p *probe, n names, job string) (request string, status int, answer string) {
	for again := true; again; again = status == http.StatusBadRequest && p.learn(answer) {
		request = p.request(n, job)
		status, answer, _ = b.curl.do(b.bearer, request, admin.NodeHeader, p.target)
	}
	if p.method == http.MethodDelete && strings.HasSuffix(p.path, "session") {
		b.signIn()
	}
	if status == http.StatusUnauthorized && strings.Contains(answer, "sign in again") {
		b.t.Fatalf("the token ended before %s", request)
	}
	return request + " at " + p.target, status, answer
}

// others describes all that does not belong to acme, as the hub's admin sees it.
func (b *boundary) others() string {
	t, ctx, hub := b.t, b.t.Context(), b.hubs[0].socket
	var lines []string
	add := func(list any, err error) {
		var items []json.RawMessage
		noError(t, err)
		noError(t, json.Unmarshal(got(json.Marshal(list)).must(t), &items))
		for _, item := range items {
			text := strings.ReplaceAll(string(item), `{"Namespace":"`+ownName+`"},`, "") // its grant at the shared spoke
			if strings.Contains(text, "zeta") && !strings.Contains(text, "acme") {
				lines = append(lines, text)
			}
		}
	}
	add(hub.Tenants(ctx))
	add(hub.Namespaces(ctx))
	add(hub.Portals(ctx))
	add(hub.Spokes(ctx))
	add(hub.Users(ctx))
	add(hub.Groups(ctx))
	add(hub.Keys(ctx))
	add(hub.DataKeys(ctx))
	for _, node := range []*admin.Client{hub, b.west.socket} {
		for _, j := range got(node.WarmJobs(ctx)).must(t) {
			add([]string{fmt.Sprint(j.ID, j.Subtree, j.Pinned, j.State == admin.WarmCanceled)}, nil)
		}
	}
	for _, name := range []string{knownName, hiddenName} {
		add(hub.APITokens(ctx, name))
		add(hub.Snapshots(ctx, name))
		add(hub.Quotas(ctx, name))
		for _, f := range got(hub.List(ctx, name, "/")).must(t) {
			lines = append(lines, fmt.Sprint(f.Name, f.Attr.Size, f.Attr.Mode, f.Attr.Mtime))
		}
		// Any other change is in the audit log, such as one by a route that this list does not know.
		page := got(hub.Audit(ctx, admin.AuditQuery{User: "boss", Namespace: name, Limit: 1000})).must(t)
		if slices.ContainsFunc(page.Items, func(e admin.AuditEntry) bool { return e.Outcome == admin.AuditOK }) {
			t.Errorf("acme has changed namespace %s: %+v", name, page.Items)
		}
	}
	return strings.Join(lines, "\n")
}

// TestEveryRouteAcrossTheTenantBoundary lets a tenant's admin call every route of both tables.
func TestEveryRouteAcrossTheTenantBoundary(t *testing.T) {
	testenv.Long(t)
	if testing.Short() {
		t.Skip("makes thousands of requests")
	}
	b, all := newBoundary(t), probes()
	before, own := b.others(), names{"", ownName, ownName, ownName}
	served := 0
	for _, p := range all { // reads first, while acme has sent no name of another tenant
		if !p.changes {
			request, status, answer := b.try(p, own, "2")
			if strings.Contains(answer, "zeta") {
				t.Errorf("%s shows another tenant: %s", request, answer)
			}
			if status == http.StatusOK && strings.Contains(answer, ownName) {
				served++
			}
		}
	}
	if served < 40 {
		t.Errorf("only %d reads showed the tenant its own things", served)
	}

	for request, want := range map[string]int{ // these need a body that no probe finds
		`PUT namespaces/` + ownName + `/residency?dry_run=true {"hub_only":true}`: http.StatusOK,
		`PUT namespaces/` + ownName + `/residency {"deny":{"country":["aq"]}}`:    http.StatusOK,
		`GET access-audit?namespace=` + ownName:                                   http.StatusOK,
		`PUT spokes/west/labels {"country":"de"}`:                                 http.StatusForbidden,
	} {
		if status, answer, _ := b.curl.do(b.bearer, strings.Replace(request, " ", " /api/v1/", 1)); status != want || strings.Contains(answer, "zeta") {
			t.Errorf("%s: got %d %s, want %d", request, status, answer, want)
		}
	}

	for i, p := range all {
		b.aim(p, i)
	}
	for _, request := range []string{"GET /api/v1/jobs/" + b.zetaJob, "POST /api/v1/jobs/" + b.zetaJob + "/cancel"} {
		if status, answer, _ := b.curl.do(b.bearer, request); status < 400 || strings.Contains(answer, "zeta") {
			t.Errorf("%s: %d %s", request, status, answer)
		}
	}

	for _, p := range all {
		if p.changes {
			if request, _, answer := b.try(p, own, "2"); strings.Contains(answer, hiddenName) {
				t.Errorf("%s shows another tenant: %s", request, answer)
			}
		}
	}
	if _, log, _ := b.curl.do(b.bearer, "GET /api/v1/audit?limit=1000"); strings.Contains(log, hiddenName) || !strings.Contains(log, `"refused"`) {
		t.Errorf("acme's audit log shows another tenant, or no refusal: %s", log)
	}
	if after := b.others(); after != before {
		t.Errorf("acme has changed what others have. Before:\n%s\nAfter:\n%s", before, after)
	}
}

// aim makes requests that name things of another tenant, alone and together with acme's own. Each must get the same
// answer as one that names things which do not exist, unless it says that a name is taken.
func (b *boundary) aim(p *probe, number int) {
	variants := []func(x string) names{
		func(x string) names { return names{x, x, x, x} },
		func(x string) names { return names{"", x, x, x} },
		func(x string) names { return names{"", ownName, x, x} },
		func(x string) names { return names{"", ownName, ownName, x} },
	}
	tried := map[string]bool{}
	for i, variant := range variants {
		planned := p.request(variant(knownName), "1")
		if tried[planned] || i > 0 && !strings.Contains(planned, knownName) {
			continue
		}
		request, status, answer := b.try(p, variant(knownName), "1")
		tried[p.request(variant(knownName), "1")] = true
		if strings.Contains(answer, hiddenName) {
			b.t.Errorf("%s shows another tenant: %s", request, answer)
		}
		if strings.Contains(answer, "is taken") || strings.Contains(answer, "exports a namespace in which you") {
			continue
		}
		missing := fmt.Sprintf("void-%03d-%d", number, i)
		_, wantStatus, want := b.try(p, variant(missing), "9")
		if status == http.StatusTooManyRequests || wantStatus == http.StatusTooManyRequests {
			continue // too many sign-ins have failed
		}
		want = strings.NewReplacer(missing, knownName, "job 9", "job 1", `\"9\"`, `\"1\"`).Replace(want)
		if ok := status < 400 && wantStatus < 400 || status == wantStatus && answer == want; !ok && !madeByAcme(i, status, wantStatus) {
			b.t.Errorf("%s got %d %s\nbut with names that nobody has, %d %s", request, status, answer, wantStatus, want)
		}
	}
}

// madeByAcme reports whether a difference may come from something that an earlier request has made in acme's own
// namespace under the known name, such as a snapshot. Nothing was refused for want of a role then.
func madeByAcme(variant, status, otherStatus int) bool {
	return variant >= 2 && status != http.StatusForbidden && otherStatus != http.StatusForbidden
}
