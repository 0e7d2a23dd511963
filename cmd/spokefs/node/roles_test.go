package node

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/spokefs/spokefs/cmd/spokefs/control/ops"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/api"
	"github.com/spokefs/spokefs/fabric/system"
)

const withAPI = "api.listen = '127.0.0.1:0'\n"

func (n *fabricNode) apiEndpoint() (e admin.Endpoint) {
	for _, e = range n.frontEnds.list() {
		if e.Protocol == "api" {
			break
		}
	}
	return e
}

// client returns a client that tries the given hub nodes in turn.
func (f *testFabric) client(token string, nodes ...*fabricNode) *api.Client {
	cfg := api.Config{Token: token, Fingerprint: nodes[0].apiEndpoint().Note}
	for _, n := range nodes {
		cfg.URLs = append(cfg.URLs, n.apiEndpoint().Address)
	}
	c, err := api.New(cfg)
	noError(f.t, err)
	f.t.Cleanup(c.Close)
	return c
}

func roles(text string) (all system.Roles) {
	for item := range strings.FieldsSeq(text) {
		role, namespace, _ := strings.Cut(item, ":")
		all = append(all, system.RoleBinding{Role: system.Role(role), Namespace: namespace})
	}
	return all
}

// user creates a user with roles such as "admin:aaa viewer", and returns a token that is limited to narrowed.
func (f *testFabric) user(name, has, narrowed string) string {
	f.t.Helper()
	noError(f.t, f.hubs[0].socket.SetUser(f.t.Context(), admin.User{Name: name, Roles: roles(has)}))
	token, err := f.hubs[0].socket.CreateAPIToken(f.t.Context(), admin.TokenRequest{User: name, Name: "test", TTL: time.Hour, Roles: roles(narrowed)})
	noError(f.t, err)
	return token.Secret
}

// rawClient makes requests as curl does, with the hub's authority as its CA file.
type rawClient struct {
	t    *testing.T
	http *http.Client
	url  string
}

func (f *testFabric) raw(n *fabricNode) rawClient {
	authority, err := x509.ParseCertificate(n.hub.Authority())
	noError(f.t, err)
	conf := &tls.Config{RootCAs: x509.NewCertPool()}
	conf.RootCAs.AddCert(authority)
	return rawClient{f.t, &http.Client{Transport: &http.Transport{TLSClientConfig: conf}}, n.apiEndpoint().Address}
}

// do makes a request that is written "METHOD PATH [BODY]". headers are names and values.
func (c rawClient) do(token, request string, headers ...string) (status int, answer string, h http.Header) {
	c.t.Helper()
	parts := append(strings.SplitN(request, " ", 3), "")
	req, err := http.NewRequestWithContext(c.t.Context(), parts[0], c.url+parts[1], strings.NewReader(parts[2]))
	noError(c.t, err)
	if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	for i := 0; i < len(headers); i += 2 {
		req.Header.Set(headers[i], headers[i+1])
	}
	resp, err := c.http.Do(req)
	noError(c.t, err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	noError(c.t, err)
	return resp.StatusCode, string(text), resp.Header
}

// permissions states, independently of the gateway's table, what each request needs: a role in the whole hub, in the
// namespace aaa, or ("*") in any namespace. The requests that pass fail or change nothing that matters.
var permissions = [][2]string{
	{"viewer:*", `GET /v1/status`},
	{"viewer:*", `GET /v1/fabric`},
	{"viewer:*", `GET /v1/fabric/quick`},
	{"viewer:*", `GET /v1/usage-history`},
	{"viewer", `GET /v1/egress-price`},
	{"operator", `POST /v1/egress-price {}`},
	{"admin", `POST /v1/sign-in-links {}`},
	{"admin", `POST /v1/sign-in-links {"user":"nobody"}`},
	{"operator", `GET /v1/activity?for=1ns`},
	{"admin", `GET /v1/audit?limit=1`},
	{"admin:aaa", `GET /v1/audit?limit=1&namespace=aaa`},
	{"viewer:*", `GET /v1/namespaces`},
	{"admin", `POST /v1/namespaces "aaa"`},
	{"admin", `POST /v1/namespaces/create {"name":"aaa"}`},
	{"admin", `POST /v1/namespaces/remove {"name":"aaa"}`},
	{"viewer:*", `GET /v1/portals`},
	{"admin:aaa", `POST /v1/portals {"Name":"spare","Namespace":"aaa","Path":"/"}`},
	{"admin:aaa", `POST /v1/portals/remove "spare"`},
	{"admin", `POST /v1/portals {"Name":"bbb","Namespace":"aaa","Path":"bad"}`},
	{"admin", `POST /v1/portals {"Name":"aaa","Namespace":"bbb","Path":"bad"}`},
	{"admin:aaa", `POST /v1/portals {"Name":"new","Namespace":"bbb","namespace":"aaa","Path":"bad"}`},
	{"viewer:*", `GET /v1/spokes`},
	{"admin", `POST /v1/tokens {"spoke":"west","grants":[{"Namespace":"aaa"}]}`},
	{"admin", `POST /v1/spokes/grant {"spoke":"nobody","grant":{"Namespace":"aaa"},"withdraw":true}`},
	{"admin", `POST /v1/spokes/revoke "nobody"`},
	{"admin", `POST /v1/spokes/remove "nobody"`},
	{"admin", `POST /v1/spokes/labels {"spoke":"nobody"}`},
	{"viewer", `GET /v1/spokes/nodes`},
	{"admin", `POST /v1/spokes/nodes/revoke "nobody/n1"`},
	{"viewer:aaa", `GET /v1/residency?namespace=aaa`},
	{"admin:aaa", `POST /v1/residency {"namespace":"aaa","rule":{"hub_only":true},"dry_run":true}`},
	{"admin:aaa", `POST /v1/residency/discard {"namespace":"aaa","spoke":"west"}`},
	{"admin:aaa", `POST /v1/residency/write-off {"namespace":"aaa","spoke":"west"}`},
	{"operator", `POST /v1/publish "aaa"`},
	{"viewer", `GET /v1/keys`},
	{"admin", `POST /v1/keys {"Access":"x","Secret":"hidden-secret"}`},
	{"admin", `POST /v1/keys/remove "nothing"`},
	{"viewer", `GET /v1/members`},
	{"admin", `POST /v1/members/token 1`},
	{"admin", `POST /v1/members/remove "nobody"`},
	{"admin", `POST /v1/raise {}`},
	{"admin", `POST /v1/hold-version {}`},
	{"viewer", `GET /v1/backups`},
	{"operator", `POST /v1/backup {}`},
	{"admin", `POST /v1/confirm {}`},
	{"viewer", `POST /v1/encryption {}`},
	{"admin", `POST /v1/encryption/rotate {"namespace":"aaa"}`},
	{"admin", `POST /v1/encryption/rewrap {}`},
	{"viewer:aaa", `GET /v1/quotas?namespace=aaa&namespace=bbb`},
	{"viewer:aaa", `GET /v1/usage?namespace=aaa&namespace=bbb`},
	{"operator:aaa", `POST /v1/quotas {"namespace":"aaa","path":"/none"}`},
	{"operator:aaa", `POST /v1/quotas/remove {"namespace":"aaa","path":"/none"}`},
	{"viewer:aaa", `GET /v1/snapshots?namespace=aaa`},
	{"operator:aaa", `POST /v1/snapshots {"namespace":"aaa","path":"/none"}`},
	{"operator:aaa", `POST /v1/snapshots/remove {"namespace":"aaa","name":"none"}`},
	{"viewer:aaa", `GET /v1/schedule?namespace=aaa`},
	{"operator:aaa", `POST /v1/schedule {"namespace":"aaa"}`},
	{"admin:aaa", `POST /v1/restore {"portal":"aaa","path":"/none","snapshot":"none"}`},
	{"admin:aaa", `POST /v1/restore/preview {"portal":"aaa","path":"/none","snapshot":"none"}`},
	{"operator:aaa", `POST /v1/snapshots/list {"portal":"aaa","path":"/","snapshot":"none","limit":1}`},
	{"admin:aaa", `POST /v1/rename {"portal":"aaa","path":"/none","to":"/other"}`},
	{"admin", `POST /v1/imports {"namespace":"aaa","pause":true}`},
	{"viewer:aaa", `POST /v1/imports/list "aaa"`},
	{"viewer:aaa", `GET /v1/exports?namespace=aaa`},
	{"admin", `POST /v1/exports {"namespace":"aaa"}`},
	{"admin", `POST /v1/exports/pause {"namespace":"aaa"}`},
	{"admin", `POST /v1/exports/remove {"namespace":"aaa"}`},
	{"operator", `POST /v1/fsck {}`},
	{"operator:aaa", `POST /v1/fsck {"namespace":"aaa"}`},
	{"admin:aaa", `POST /v1/fsck {"namespace":"aaa","repair":true}`},
	{"operator:aaa", `POST /v1/garbage "aaa"`},
	{"operator:aaa", `POST /v1/garbage/collect "aaa"`},
	{"operator:aaa", `POST /v1/garbage/undelete {"namespace":"aaa"}`},
	{"operator:aaa", `POST /v1/scrub/verify {"namespace":"aaa"}`},
	{"operator:aaa", `POST /v1/scrub/heal "aaa"`},
	{"admin:aaa", `GET /v1/parked?namespace=aaa`},
	{"admin:aaa", `POST /v1/held/revoke {"namespace":"aaa"}`},
	{"admin:aaa", `POST /v1/parked/put-back {"namespace":"aaa"}`},
	{"viewer:aaa", `POST /v1/outcome "aaa.00000000000000000000000000000001.1.1.1.make"`},
	{"operator:aaa", `GET /v1/list?portal=aaa&path=/`},
	{"admin", `GET /v1/access-audit`},
	{"admin:aaa", `GET /v1/access-audit?namespace=aaa&namespace=bbb`},
	{"admin", `GET /v1/access-audit/export`},
	{"admin:aaa", `GET /v1/access-audit/export?namespace=aaa`},
	{"operator:aaa", `POST /v1/disk-usage {"namespace":"aaa","path":"/"}`},
	{"operator:aaa", `POST /v1/totals {"portal":"aaa","path":"/"}`},
	{"operator:aaa", `POST /v1/sample {"portal":"aaa","path":"/"}`},
	{"operator:aaa", `POST /v1/probe {"namespace":"aaa"}`},
	{"operator:aaa", `GET /v1/history?portal=aaa&path=/none`},
	{"admin:aaa", `GET /v1/file?portal=aaa&path=/none`},
	{"admin", `GET /v1/file?portal=none&path=/none`},
	{"admin:aaa", `PUT /v1/file?portal=aaa&path=/file content`},
	{"admin:aaa", `PUT /v1/entry?portal=aaa&path=/link&kind=symlink&modified=2020-01-01T00:00:00Z target`},
	{"admin:aaa", `GET /v1/link?portal=aaa&path=/none`},
	{"admin:aaa", `PUT /v1/dir?portal=aaa&path=/dir`},
	{"admin:aaa", `POST /v1/tree/remove {"portal":"aaa","path":"/none"}`},
	{"admin:aaa", `POST /v1/access {"portal":"aaa","path":"/none"}`},
	{"viewer:*", `GET /v1/warm`},
	{"operator:aaa", `POST /v1/warm {"portal":"aaa","path":"/","budget":-1}`},
	{"operator:aaa", `POST /v1/warm/cancel 1`},
	{"operator:aaa", `POST /v1/warm/resume 1`},
	{"operator", `POST /v1/warm/cancel 999`},
	{"operator:aaa", `POST /v1/unpin {"portal":"aaa","path":"/none"}`},
	{"operator", `POST /v1/drain {}`},
	{"viewer", `GET /v1/nfs/clients`},
	{"operator", `POST /v1/nfs/end {"address":"192.0.2.1"}`},
	{"operator:aaa", `POST /v1/evict {"portal":"aaa","path":"/none"}`},
	{"viewer:*", `GET /v1/jobs`},
	{"operator:aaa", `GET /v1/explain?portal=aaa&path=/none`},
	{"operator:aaa", `GET /v1/trace?portal=aaa&for=1ns`},
	{"operator", `POST /v1/plans {}`},
	{"nobody", `POST /v1/hubs/attach {"name":"eu","token":"hidden-secret"}`},
	{"nobody", `POST /v1/hubs/detach {"name":"eu"}`},
	{"nobody", `POST /v1/mounts {"portal":"none"}`},
	{"nobody", `POST /v1/mounts/remove "none"`},
	{"nobody", `POST /v1/claims {"portal":"none"}`},
	{"nobody", `GET /v1/no-such-route`},
	{"viewer", `GET /v1/tenants`},
	{"admin", `POST /v1/tenants {"name":"-"}`},
	{"admin", `POST /v1/tenants/remove "nobody"`},
	{"admin", `GET /v1/users`},
	{"admin", `POST /v1/users {"name":"other","roles":[{"role":"admin","namespace":"aaa"}]}`},
	{"admin", `POST /v1/users/remove "nobody"`},
	{"admin", `POST /v1/users/password {"user":"nobody","password":"","current":"hidden-secret"}`},
	{"admin", `POST /v1/users/smb-password {"user":"nobody"}`},
	{"admin", `GET /v1/ssh-keys?user=nobody`},
	{"admin", `POST /v1/ssh-keys {"user":"nobody","key":"hidden-secret"}`},
	{"admin", `POST /v1/ssh-keys/remove {"user":"nobody"}`},
	{"admin", `GET /v1/groups`},
	{"admin", `POST /v1/groups {"name":"group"}`},
	{"admin", `POST /v1/groups/remove "nobody"`},
	{"admin", `GET /v1/api-tokens`},
	{"admin", `POST /v1/api-tokens {"user":"nobody"}`},
	{"admin", `POST /v1/api-tokens/remove {"user":"nobody","name":"test"}`},
}

// permits is the test's own reading of roles. has is one role, such as "operator:bbb", or "".
func permits(has, needs string) bool {
	rank := map[string]int{"viewer": 1, "operator": 2, "admin": 3, "nobody": 4}
	role, in, _ := strings.Cut(has, ":")
	neededRole, neededIn, _ := strings.Cut(needs, ":")
	return rank[role] >= rank[neededRole] && (in == "" || in == neededIn || neededIn == "*")
}

func TestRoles(t *testing.T) {
	if testing.Short() {
		t.Skip("makes two thousand requests")
	}
	f := newFabric(t, 1, withAPI)
	hub, ctx := f.hubs[0], t.Context()
	f.namespace("aaa")
	f.namespace("bbb")
	west := f.spoke("west", "aaa", "bbb")
	f.spoke("east", "bbb")
	for _, n := range []*fabricNode{hub, west} {
		for _, portal := range []string{"aaa", "bbb"} {
			_, err := n.socket.Warm(ctx, admin.WarmRequest{Portal: portal, Path: "/"})
			noError(t, err)
		}
	}
	type caller struct{ name, role, token string }
	callers := []caller{{"no-role", "", f.user("no-role", "", "")}, {"narrowed", "operator:aaa", f.user("narrowed", "admin", "operator:aaa")},
		{"too-wide", "viewer:aaa", f.user("too-wide", "viewer:aaa", "admin")}}
	for _, role := range []string{"viewer", "operator", "admin"} {
		for _, in := range []string{"", ":aaa", ":bbb"} {
			name := strings.ReplaceAll(role+in, ":", "-")
			callers = append(callers, caller{name, role + in, f.user(name, role+in, "")})
		}
	}
	c := f.raw(hub)

	t.Run("every rule is tried", func(t *testing.T) {
		tried := map[string]bool{}
		for _, p := range permissions {
			tried[regexp.MustCompile(`^\S+ [^ ?]+`).FindString(p[1])] = true
		}
		for _, r := range ops.Rules() {
			if !tried[r.Route] {
				t.Errorf("add %s to permissions", r.Route)
			}
		}
	})

	t.Run("socket routes", func(t *testing.T) {
		// Refusals beyond these bursts may be only counted. How many more get an entry depends on the time that has passed.
		const perUser, perNode = 100, 1000
		recorded := 0
		for _, who := range callers {
			noError(t, hub.socket.SetPortal(ctx, system.Portal{Name: "spare", Namespace: "aaa", Path: "/"}))
			refusals := 0
			for _, p := range permissions {
				status, answer, _ := c.do(who.token, p[1])
				if refused := status == http.StatusForbidden; refused == permits(who.role, p[0]) || status == http.StatusUnauthorized {
					t.Errorf("%s: %s needs %s, and got %d %.200s", who.name, p[1], p[0], status, answer)
				} else if refused {
					refusals++
				}
			}
			page, err := hub.socket.Audit(ctx, admin.AuditQuery{User: who.name, Refused: true, Limit: 1000})
			if len(page.Items) < min(refusals, perUser, perNode-recorded) || len(page.Items) > refusals {
				t.Errorf("%s: %d of %d refusals are in the audit log: %v", who.name, len(page.Items), refusals, err)
			}
			recorded += len(page.Items)
		}
		for _, p := range permissions {
			if status, answer, _ := c.do("", p[1]); status != http.StatusUnauthorized {
				t.Errorf("without a token, %s got %d %s", p[1], status, answer)
			}
		}
		page, err := hub.socket.Audit(ctx, admin.AuditQuery{Limit: 1000})
		if text := string(got(json.Marshal(page)).must(t)); err != nil || !strings.Contains(text, "key.set") || strings.Contains(text, "hidden-secret") {
			t.Errorf("the audit log has a secret, or lacks the change: %v", err)
		}
	})

	t.Run("REST routes", func(t *testing.T) {
		names := strings.NewReplacer("{namespace}", "aaa", "{portal}", "aaa", "{spoke}", "west", "{job}", "1", "{id}", "aaa.00000000000000000000000000000001.1.1.1.make")
		bodies := map[string]string{
			"PutPortal": `{"namespace":"aaa"}`, "PutPassword": `{}`, "PutQuota": `{"bytes":1}`, "PutAccess": `{"mode":"777"}`, "Check": `{"namespace":"aaa"}`,
			"StartImport": `{"source":"s3://none"}`, "Release": `{"accept_loss":true}`, "Warm": `{"portal":"aaa"}`, "Evict": `{"portal":"aaa"}`,
		}
		for _, r := range ops.Routes() {
			request := r.Method + " " + api.Prefix + regexp.MustCompile(`\{\w+\}`).ReplaceAllString(names.Replace(r.Path), "other")
			for _, p := range r.Parameters {
				if p.Required {
					request += "?" + p.Name + "=aaa"
				}
			}
			request += " " + bodies[r.ID]
			if status, _, _ := c.do("", request); (status == http.StatusUnauthorized) == r.Public {
				t.Errorf("without a token, %s got %d", request, status)
			}
			rule, ruled := r.Rule, r.Rule.Route != ""
			needs := string(rule.Role)
			if rule.Filter != nil {
				needs += ":*"
			} else if rule.PerNamespace {
				needs += ":aaa"
			}
			for _, who := range callers {
				if !ruled || permits(who.role, needs) {
					continue
				}
				if status, answer, _ := c.do(who.token, request); status != http.StatusForbidden {
					t.Errorf("%s: %s needs %s, and got %d %.200s", who.name, request, needs, status, answer)
				}
			}
		}
	})

	t.Run("lists show only the caller's namespaces", func(t *testing.T) {
		everything, scoped := callers[len(callers)-3], callers[len(callers)-2] // admin, and admin of aaa
		for _, request := range []string{"status", "namespaces", "portals", "spokes", "spokes/west", "spokes/west/status", "spokes/west/warm-jobs", "spokes/west/prefetch", "jobs"} {
			if request == "jobs" {
				c.do(everything.token, "POST /api/v1/namespaces/aaa/scrubs")
				c.do(everything.token, "POST /api/v1/namespaces/bbb/scrubs")
			}
			_, all, _ := c.do(everything.token, "GET /api/v1/"+request)
			_, own, _ := c.do(scoped.token, "GET /api/v1/"+request)
			if !strings.Contains(all, `"bbb"`) || !strings.Contains(own, `"aaa"`) || strings.Contains(own, `"bbb"`) || strings.Contains(own, "east") {
				t.Errorf("%s shows the hub's admin %s\nand the admin of aaa %s", request, all, own)
			}
		}
		jobs, err := f.client(everything.token, hub).Jobs(ctx)
		noError(t, err)
		for request, want := range map[string]int{
			"GET namespaces/bbb": 404, "GET portals/bbb": 404, "GET spokes/east": 404, "GET spokes/west/warm-jobs/2": 404,
			"GET spokes/east/status": 403, "GET spokes/none/status": 403, "GET hub/nodes/hub-1/status": 403,
			"POST spokes/west/warm-jobs/2/cancel": 403, "POST spokes/west/warm-jobs/1/cancel": 200,
			"GET jobs/" + jobs[1].ID: 403, "POST jobs/" + jobs[1].ID + "/cancel": 403, "GET jobs/" + jobs[0].ID: 200,
		} {
			if status, answer, _ := c.do(scoped.token, strings.Replace(request, " ", " /api/v1/", 1)); status != want {
				t.Errorf("%s: got %d %s, want %d", request, status, answer, want)
			}
		}
	})

	t.Run("the fabric shows only the caller's spokes", func(t *testing.T) {
		scoped := callers[len(callers)-2]
		view := got(f.client(scoped.token, hub).Fabric(ctx)).must(t)
		if len(view.Spokes) != 1 || !strings.HasPrefix(view.Spokes[0].Name, "west/") || view.Spokes[0].Download != nil || view.Space != nil {
			t.Errorf("got %+v", view)
		}
	})

	t.Run("a spoke lets the hub mount nothing", func(t *testing.T) {
		link, err := hub.hub.LinkTo("west")
		noError(t, err)
		if err := link.Client().Mount(ctx, admin.Mount{Portal: "aaa", Dir: t.TempDir()}); err == nil || !strings.Contains(err.Error(), "only on the admin socket") {
			t.Errorf("mount through the hub: %v", err)
		}
	})
}
