package gateway

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spokefs/spokefs/cmd/spokefs/control/hubtest"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/access/audit"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/hub/hubnode"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/internal/notice"
	"github.com/spokefs/spokefs/storage/disk"
)

type secretArgument struct{ Name, Secret string }

var testRules = []Rule{
	{Route: "GET /list", Action: "list", Role: system.Viewer, PerNamespace: true, Filter: Only(func(ns string) string { return ns })},
	{Route: "GET /file", Action: "read", Role: system.Viewer, PerNamespace: true, At: AnyNode, Parse: PortalParameter},
	{Route: "POST /change", Action: "change", Role: system.Admin, PerNamespace: true, At: Leader, Audit: audit.Change, Parse: InNamespace(Itself)},
	{Route: "POST /portal", Action: "portal", Role: system.Admin, PerNamespace: true, Parse: SetPortal},
	{Route: "POST /mount", Action: "mount", At: AnyNode},
	{Route: "POST /key", Action: "key", Role: system.Admin, Audit: audit.Change, Parse: Scoped(func(a *secretArgument) Scope {
		a.Secret = ""
		return Scope{}
	})},
}

// fixture is a gateway in front of routes that record their requests. Its clock stands still.
type fixture struct {
	*Gateway
	hub     *hubtest.Hub
	now     time.Time
	served  []string // the Authorization header and the body of each request
	failure error    // of the routes
}

func newFixture(t *testing.T) *fixture {
	t.Parallel()
	f := &fixture{hub: hubtest.Open(t), now: time.Now()}
	log := audit.New(disk.NewMem(), "hub-1", time.Now)
	t.Cleanup(func() { log.Close() })
	f.Gateway = New(Deps{
		Rules: testRules, Local: http.HandlerFunc(f.route), Hub: f.hub.Hub, Audit: log, PortalNamespace: f.hub.PortalNamespace,
		Refresh: f.hub.Sync, Now: func() time.Time { return f.now }, Log: slog.New(slog.DiscardHandler),
	})
	return f
}

func (f *fixture) route(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	f.served = append(f.served, r.Header.Get("Authorization")+string(body))
	if f.failure != nil {
		admin.SendError(w, f.failure)
		return
	}
	notice.Send(r.Context(), "take care", "take care")
	io.WriteString(w, `["red","blue"]`)
}

// send makes a request with a user's token. Any other name is itself sent as the token.
func (f *fixture) send(to http.Handler, user, route, body string) *httptest.ResponseRecorder {
	method, target, _ := strings.Cut(route, " ")
	r, w := httptest.NewRequest(method, target, strings.NewReader(body)), httptest.NewRecorder()
	r.Header.Set("Authorization", "Bearer "+cmp.Or(f.hub.Tokens[user], user))
	to.ServeHTTP(w, r)
	return w
}

func TestOnlyAllowedRequestsReachTheirRoute(t *testing.T) {
	f := newFixture(t)
	for _, c := range []struct {
		user, route, body string
		status            int
		answer            string
	}{
		{"", "GET /list", "", 401, "no bearer token"},
		{"mistyped", "GET /list", "", 401, "token is unknown"},
		{"root", "GET /list", "", 200, `["red","blue"]`},
		{"vera", "GET /list", "", 200, `["red"]`},
		{"vera", "GET /file?portal=red", "", 200, ""},
		{"vera", "GET /file?portal=blue", "", 403, "in the namespace of portal"},
		{"vera", "GET /file?portal=missing", "", 403, "in the namespace of portal"},
		{"vera", "POST /change", `"red"`, 403, "needs the role admin"},
		{"rita", "POST /change", `"red"`, 200, ""},
		{"rita", "POST /change", `"blue"`, 403, "needs the role admin"},
		{"rita", "POST /key", `{}`, 403, "in the whole hub"},
		{"rita", "POST /portal", `{"Name":"new","Namespace":"red"}`, 200, ""},
		{"rita", "POST /portal", `{"Name":"blue","Namespace":"red"}`, 403, "exports a namespace"},
		{"root", "POST /key", `{"Nmae":"x"}`, 400, "unknown field"},
		{"root", "POST /change", `"` + strings.Repeat("x", MaxBody) + `"`, 400, "too large"},
		{"root", "POST /mount", "", 403, "only on the admin socket"},
		{"root", "GET /no-rule", "", 403, "remotely"},
	} {
		f.served = nil
		w := f.send(f.Remote(), c.user, c.route, c.body)
		if w.Code != c.status || !strings.Contains(w.Body.String(), c.answer) || (len(f.served) == 1) != (c.status == 200) {
			t.Errorf("%s: %s %.50s: got %d %s after %d calls of the route", c.user, c.route, c.body, w.Code, w.Body, len(f.served))
		}
	}
	if w := f.send(f.Socket(), "", "POST /mount", ""); w.Code != 200 {
		t.Errorf("the socket answers %d %s", w.Code, w.Body)
	}
}

func TestChangesAndRefusalsAreAuditedWithoutSecrets(t *testing.T) {
	f := newFixture(t)
	const body = `{"Name":"n","Secret":"hidden"}`
	f.send(f.Remote(), "root", "POST /key", body+" and what nobody has checked")
	if !slices.Equal(f.served, []string{body}) {
		t.Errorf("the route must get the argument, and no token: %q", f.served)
	}
	f.send(f.Remote(), "root", "GET /list", "")
	f.send(f.Remote(), "vera", "POST /key", body)
	f.failure = fabric.Exist
	f.send(f.Remote(), "rita", "POST /change", `"red"`)

	page, err := f.deps.Audit.Query(admin.AuditQuery{})
	var got []string
	for _, e := range page.Items {
		got = append(got, fmt.Sprintf("%s %s %s %s", e.User, e.Action, e.Outcome, e.Details))
	}
	want := []string{`rita change failed "red"`, `root key ok {"Name":"n","Secret":""}`, `vera key refused {"Name":"n","Secret":""}`}
	if slices.Sort(got); err != nil || !slices.Equal(got, want) {
		t.Errorf("the log has %q: %v", got, err)
	}
}

func TestARemovedTokenIsRefusedAndThenSlowedDown(t *testing.T) {
	f := newFixture(t)
	if err := f.hub.Ops.RemoveAPIToken(t.Context(), admin.TokenName{User: "vera", Name: "test"}); err != nil {
		t.Fatal(err)
	}
	expect := func(user string, status int) {
		t.Helper()
		w := f.send(f.Remote(), user, "GET /list", "")
		if w.Code != status || (w.Header().Get("Retry-After") != "") != (status == 429) {
			t.Fatalf("%s: got %d %v, want %d", user, w.Code, w.Header(), status)
		}
	}
	for range f.perAddress.Burst {
		expect("vera", 401)
	}
	expect("vera", 429)
	expect("rita", 200)
	f.now = f.now.Add(time.Minute)
	expect("vera", 401)
}

func TestASpokeRunsOnlySomeRoutesForItsHub(t *testing.T) {
	f := &fixture{hub: &hubtest.Hub{}}
	spoke := New(Deps{Rules: testRules, Local: http.HandlerFunc(f.route)})
	for route, status := range map[string]int{"GET /file": 200, "POST /mount": 403, "POST /change": 403, "GET /no-rule": 403} {
		if w := f.send(spoke.Fabric(), "", route, ""); w.Code != status {
			t.Errorf("%s: got %d %s", route, w.Code, w.Body)
		}
	}
}

// recorded is an http.RoundTripper that shares no context with its handler, like a connection.
type recorded struct{ http.Handler }

func (h recorded) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r.WithContext(context.Background()))
	return w.Result(), nil
}

func TestAWarningReachesTheCallerOnceUnlessItIsASpokes(t *testing.T) {
	f := newFixture(t)
	var got []string
	listen := func() context.Context {
		got = nil
		return notice.To(t.Context(), func(text string) { got = append(got, text) })
	}
	if err := admin.NewClient(recorded{f.Socket()}).Collect(listen(), "red"); err != nil || !slices.Equal(got, []string{"take care"}) {
		t.Errorf("over the socket: %q, %v", got, err)
	}
	for spoke, want := range map[string]int{"": 1, "west": 0} {
		c := &call{g: f.Gateway, rule: &testRules[0], request: httptest.NewRequestWithContext(listen(), "GET", "/list", nil)}
		if err := f.forward(httptest.NewRecorder(), c, &hubnode.Link{Spoke: spoke, Transport: recorded{f.Fabric()}}); err != nil || len(got) != want {
			t.Errorf("forwarded to %q: %q, %v", spoke, got, err)
		}
	}
}

func TestACallIsRepeatedAfterEachElection(t *testing.T) {
	for _, c := range []struct {
		terms           string // that each search for the leader finds
		failures, calls int
	}{{"1", 0, 1}, {"11", 9, 1}, {"123", 2, 3}, {"1234567", 9, leaderTries}} {
		w, calls := &heldResponse{out: httptest.NewRecorder()}, 0
		find := func() (*hubnode.Link, string, error) { return nil, c.terms[calls:][:1], nil }
		followLeader(w, find, func(*hubnode.Link) {
			if calls++; calls <= c.failures {
				sendError(w, fabric.Unavailable)
			}
		})
		if calls != c.calls || (w.err() == nil) != (calls > c.failures) {
			t.Errorf("%+v: %d calls, and then %v", c, calls, w.err())
		}
	}
}
