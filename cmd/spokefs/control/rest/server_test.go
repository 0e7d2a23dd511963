package rest

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spokefs/spokefs/cmd/spokefs/control/gateway"
	"github.com/spokefs/spokefs/cmd/spokefs/control/hubtest"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/access/audit"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/api"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/internal/notice"
	"github.com/spokefs/spokefs/storage/disk"
)

type thing struct {
	Name string `json:"name"`
}

// testRoutes are a collection in memory, and a job in the namespace "red" that ends as its body says.
func testRoutes() []Route {
	things := map[string]thing{"c": {"c"}, "a": {"a"}, "b": {"b"}}
	all := func(*Request) ([]thing, error) { return slices.Collect(maps.Values(things)), nil }
	key := func(x thing) string { return x.Name }
	return append(OwnRoutes(),
		List("GET /things", "Things", "", all, key).With(Parameter{Name: "all", Type: "boolean"}),
		Item("GET /things/{thing}", "Thing", "", all, key),
		Handle("PUT /things/{thing}", "PutThing", "", func(r *Request, x thing) (thing, error) {
			if err := r.Named("thing", &x.Name); err != nil {
				return x, err
			}
			notice.Send(r.Ctx, "take care")
			return Upsert(r, "thing", all, key, func() error {
				things[x.Name] = x
				return nil
			})
		}).Creates(),
		Job("POST /work", "Work", "", func(_ *Request, end thing) (Task, error) {
			return Task{Namespace: "red", Role: system.Admin, Run: func(ctx context.Context, _ func(api.Progress)) (any, error) {
				switch end.Name {
				case api.JobFailed:
					return nil, fabric.Quota
				case api.JobCanceled:
					<-ctx.Done()
				}
				return end, ctx.Err()
			}}, nil
		}))
}

type fixture struct {
	t      *testing.T
	server *Server
	hub    *hubtest.Hub
}

func newFixture(t *testing.T) *fixture {
	t.Parallel()
	hub, quiet := hubtest.Open(t), slog.New(slog.DiscardHandler)
	log := audit.New(disk.NewMem(), "hub-1", time.Now)
	g := gateway.New(gateway.Deps{Hub: hub.Hub, Audit: log, Now: time.Now, Log: quiet})
	var cfg config.API
	cfg.Session.Duration = time.Hour
	s := New(t.Context(), cfg, Deps{Routes: testRoutes(), Hub: hub.Hub, Gateway: g, Log: quiet})
	t.Cleanup(func() {
		s.Wait()
		log.Close()
	})
	return &fixture{t, s, hub}
}

// expect makes a request that must get a status. headers has names and values in turn.
func (f *fixture) expect(status int, user, route, body string, headers ...string) *httptest.ResponseRecorder {
	f.t.Helper()
	method, path, _ := strings.Cut(route, " ")
	r, w := httptest.NewRequest(method, api.Prefix+path, strings.NewReader(body)), httptest.NewRecorder()
	if user != "" {
		r.Header.Set("Authorization", "Bearer "+f.hub.Tokens[user])
	}
	for h := range slices.Chunk(headers, 2) {
		r.Header.Set(h[0], h[1])
	}
	if f.server.ServeHTTP(w, r); w.Code != status {
		f.t.Fatalf("%s: got %d %s, want %d", route, w.Code, w.Body, status)
	}
	return w
}

func answer[T any](t *testing.T, w *httptest.ResponseRecorder) (v T) {
	t.Helper()
	if err := json.Unmarshal(w.Body.Bytes(), &v); err != nil {
		t.Fatalf("%s: %v", w.Body, err)
	}
	return v
}

func TestMistakesGetAStatusAndAReason(t *testing.T) {
	f := newFixture(t)
	f.expect(401, "", "GET /things", "")
	for _, c := range []struct {
		route, body string
		status      int
		reason      string
	}{
		{"GET /nothing", "", 404, "openapi.json"},
		{"GET /things/z", "", 404, `thing "z"`},
		{"DELETE /things", "", 405, "allows only GET"},
		{"GET /things?limt=1", "", 400, "unknown parameter"},
		{"GET /things?limit=1001", "", 400, "from 1 to 1000"},
		{"GET /things?after=*", "", 400, "earlier page"},
		{"GET /things?all=yes", "", 400, "true or false"},
		{"PUT /things/a", `{"name":"b"}`, 400, "the body names"},
		{"PUT /things/a", `{"nmae":"a"}`, 400, "unknown field"},
		{"PUT /things/a", `{}{}`, 400, "one JSON object"},
		{"PUT /things/a", strings.Repeat(" ", gateway.MaxBody+1), 413, "at most"},
	} {
		if e := answer[api.Error](t, f.expect(c.status, "root", c.route, c.body)); !strings.Contains(e.Message, c.reason) {
			t.Errorf("%s: got %q, want %q", c.route, e.Message, c.reason)
		}
	}
}

func TestPagesGoOnWhileTheListChanges(t *testing.T) {
	f := newFixture(t)
	first := answer[api.Page[thing]](t, f.expect(200, "root", "GET /things?limit=2", ""))
	for name, status := range map[string]int{"aa": 201, "c": 200, "d": 201} {
		if w := f.expect(status, "root", "PUT /things/"+name, ""); w.Header().Get(notice.Header) != "take care" {
			t.Errorf("the route's warning is not in %v", w.Header())
		}
	}
	second := answer[api.Page[thing]](t, f.expect(200, "root", "GET /things?limit=2&after="+first.Next, ""))
	if got := fmt.Sprint(first.Items, second.Items); got != "[{a} {b}] [{c} {d}]" || second.Next != "" {
		t.Errorf("the pages are %s, and then %q", got, second.Next)
	}
}

func TestAJobRunsOnceAndShowsOnlyToThoseWithItsRole(t *testing.T) {
	f := newFixture(t)
	for _, end := range []string{api.JobDone, api.JobFailed, api.JobCanceled} {
		body := fmt.Sprintf(`{"name":%q}`, end)
		id := answer[api.Job](t, f.expect(202, "rita", "POST /work", body, "Idempotency-Key", "k")).ID
		if at := f.expect(202, "rita", "POST /work", body, "Idempotency-Key", "k").Header().Get("Location"); at != api.Prefix+"/jobs/"+id {
			t.Fatalf("the repeated request has started %s", at)
		}
		f.expect(403, "vera", "POST /jobs/"+id+"/cancel", "")
		if end == api.JobCanceled {
			f.expect(202, "root", "POST /jobs/"+id+"/cancel", "")
		}
		f.server.Wait()
		if j := answer[api.Job](t, f.expect(200, "rita", "GET /jobs/"+id, "")); j.State != end || (string(j.Result) == body) != (end == api.JobDone) {
			t.Errorf("got %+v, want %s", j, end)
		}
	}
	for user, want := range map[string]int{"root": 3, "vera": 0} {
		if got := answer[api.Page[api.Job]](t, f.expect(200, user, "GET /jobs", "")).Items; len(got) != want {
			t.Errorf("%s sees %+v", user, got)
		}
	}
	for range maxRunningPerUser {
		f.expect(202, "rita", "POST /work", fmt.Sprintf(`{"name":%q}`, api.JobCanceled))
	}
	f.expect(503, "rita", "POST /work", "")
	f.expect(202, "root", "POST /work", "")
}

func TestABrowserNeedsBothHalvesOfItsSession(t *testing.T) {
	f := newFixture(t)
	if err := f.hub.Ops.SetPassword(t.Context(), admin.PasswordChange{User: "vera", Password: "a long test password"}); err != nil {
		t.Fatal(err)
	}
	f.expect(401, "", "POST /browser-sessions", `{"user":"vera","password":"mistyped"}`)
	w := f.expect(201, "", "POST /browser-sessions", `{"user":"vera","password":"a long test password"}`)
	set, csrf := w.Result().Cookies()[0], answer[api.BrowserSession](t, w).CSRFToken
	if !set.Secure || !set.HttpOnly {
		t.Errorf("the cookie is %+v", set)
	}
	cookie := set.Name + "=" + set.Value
	if who := answer[api.Identity](t, f.expect(200, "", "GET /session", "", "Cookie", cookie, api.CSRFHeader, csrf)); who.User != "vera" {
		t.Errorf("the session is of %+v", who)
	}
	f.expect(401, "", "GET /session", "", "Cookie", cookie)
	f.expect(401, "", "GET /session", "", api.CSRFHeader, csrf)
	f.expect(403, "", "PUT /things/a", "", "Cookie", cookie, api.CSRFHeader, csrf, "Sec-Fetch-Site", "cross-site")
}
