package ops

import (
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/spokefs/spokefs/cmd/spokefs/control/gateway"
	"github.com/spokefs/spokefs/cmd/spokefs/control/hubtest"
	"github.com/spokefs/spokefs/cmd/spokefs/control/rest"
	"github.com/spokefs/spokefs/fabric/access/audit"
	"github.com/spokefs/spokefs/fabric/api"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/internal/notice"
	"github.com/spokefs/spokefs/storage/disk"
)

// warningNode answers every operation with a warning, and with a result that is called "red".
type warningNode struct {
	mu     sync.Mutex
	warned []string
}

// warningOf has a comma, with which a browser also joins headers.
func warningOf(route string) string { return "take care, says " + route }

func (n *warningNode) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	route := r.Method + " " + r.URL.Path
	n.mu.Lock()
	n.warned = append(n.warned, warningOf(route))
	n.mu.Unlock()
	notice.Send(r.Context(), warningOf(route))
	isList := func(op Op) bool { return op.Rule.Route == route && strings.Contains(op.Call, ") []") }
	switch {
	case route == "GET /v1/exports":
		io.WriteString(w, `[{"id":"red"}]`)
	case slices.ContainsFunc(All(), isList):
		io.WriteString(w, `[{"name":"red","namespace":"red"}]`)
	default:
		io.WriteString(w, "null")
	}
}

func (n *warningNode) take() (warned []string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	warned, n.warned = n.warned, nil
	return warned
}

// requiredBodies has those without which a route does not reach its operation.
var requiredBodies = map[string]string{
	"PutPortal": `{"namespace":"red"}`, "PutPassword": `{}`, "PutQuota": `{"bytes":1}`, "PutAccess": `{"mode":"777"}`,
	"StartImport": `{"source":"s3://none"}`, "Release": `{"accept_loss":true}`, "PutResidency": `{"hub_only":true}`,
	"Restore": `{"snapshot":"red","path":"/"}`,
}

// TestEveryWarningReachesTheConsole calls each route as the console does, which reads the header and the finished job.
func TestEveryWarningReachesTheConsole(t *testing.T) {
	hub, node, quiet := hubtest.Open(t), &warningNode{}, slog.New(slog.DiscardHandler)
	log := audit.New(disk.NewMem(), "hub-1", time.Now)
	defer log.Close()
	g := gateway.New(gateway.Deps{
		Rules: Rules(), Local: node, Hub: hub.Hub, Audit: log, PortalNamespace: hub.PortalNamespace, Refresh: hub.Sync,
		Machines: func(context.Context) map[string]string { return nil }, Now: time.Now, Log: quiet,
	})
	routes := Routes()
	for i := range routes { // a spoke is not trusted with warnings, so these routes run at the hub too
		routes[i].Parameters = slices.DeleteFunc(slices.Clone(routes[i].Parameters), func(p rest.Parameter) bool { return p.Name == "node" })
	}
	server := rest.New(t.Context(), config.API{}, rest.Deps{Routes: routes, Hub: hub.Hub, Gateway: g, Log: quiet})
	send := func(method, path, body string) *httptest.ResponseRecorder {
		r, w := httptest.NewRequest(method, path, strings.NewReader(body)), httptest.NewRecorder()
		r.Header.Set("Authorization", "Bearer "+hub.Tokens["root"])
		r.Header.Set(api.CSRFHeader, "of a browser")
		server.ServeHTTP(w, r)
		return w
	}
	names := strings.NewReplacer("{node}", hub.Name(), "{job}", "1")
	reached := map[string]bool{}
	for _, r := range routes {
		if r.Rule.Route == "" {
			continue
		}
		path := api.Prefix + regexp.MustCompile(`\{\w+\}`).ReplaceAllString(names.Replace(r.Path), "red") + "?"
		for _, p := range r.Parameters {
			if p.Required {
				path += p.Name + "=red&"
			} else if p.Name == "force" {
				path += "force=true&"
			}
		}
		w := send(r.Method, path, requiredBodies[r.ID])
		var shown []string
		for text := range strings.SplitSeq(strings.Join(w.Result().Header.Values(notice.Header), ","), ",") {
			decoded, _ := url.PathUnescape(text)
			shown = append(shown, decoded)
		}
		if location := w.Header().Get("Location"); strings.Contains(location, "/jobs/") {
			server.Wait()
			var job api.Job
			if err := json.Unmarshal(send(http.MethodGet, location, "").Body.Bytes(), &job); err != nil {
				t.Fatal(err)
			}
			shown = append(shown, job.Warnings...)
		}
		for _, text := range node.take() {
			if reached[text] = true; !slices.Contains(shown, text) {
				t.Errorf("%s %s drops the warning %q", r.Method, r.Path, text)
			}
		}
	}
	for _, op := range All() {
		if op.Rule.Audit != "" && len(op.REST) > 0 && !reached[warningOf(op.Rule.Route)] {
			t.Errorf("no route has reached %s: add a body to requiredBodies", op.Rule.Route)
		}
	}
}
