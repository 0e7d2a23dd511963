package ops

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/cmd/spokefs/control/rest"
	"github.com/spokefs/spokefs/fabric/api"
	"github.com/spokefs/spokefs/internal/golden"
)

func TestOpenAPIReference(t *testing.T) {
	golden.Generated(t, "../../../../docs/reference/openapi.json", string(OpenAPI()))
}

func TestRoutesReference(t *testing.T) {
	var page strings.Builder
	page.WriteString(`# REST API

<!-- Generated from cmd/spokefs/control/ops by 'make docs'. -->

All paths are below ` + "`/api/v1`" + `. [The admin API](../operate/admin-api.md) explains tokens, errors, paging and jobs, and
[openapi.json](openapi.json) has every field and status. Its ` + "`operationId`" + ` is the method of the Go client, ` + "`fabric/api`" + `.
A role is needed in the namespace that the request concerns, unless it says "of the hub". Lists also take ` + "`limit` and `after`" + `.
`)
	tables, order := map[string]string{}, []string{}
	for _, r := range Routes() {
		if tables[r.Tag()] == "" {
			order = append(order, r.Tag())
		}
		var query []string
		for _, p := range r.Parameters {
			if p != rest.LimitParameter && p != rest.AfterParameter {
				query = append(query, p.Name)
			}
		}
		request := strings.TrimSuffix(r.Method+" "+r.Path+"?"+strings.Join(query, "&"), "?")
		tables[r.Tag()] += fmt.Sprintf("| `%s` | %s | %s |\n", request, r.Summary, r.Needs())
	}
	for _, tag := range order {
		fmt.Fprintf(&page, "\n## %s\n\n| Request | Purpose | Needs |\n|---|---|---|\n%s", strings.ToUpper(tag[:1])+tag[1:], tables[tag])
	}
	golden.Generated(t, "../../../../docs/reference/api.md", page.String())
}

func TestTheClientHasEveryRoute(t *testing.T) {
	seen := map[string]bool{}
	for _, r := range Routes() {
		method, ok := reflect.TypeFor[*api.Client]().MethodByName(r.ID)
		if !ok || seen[r.ID] {
			t.Errorf("%s %s: the client has no method %s, or two routes have that ID", r.Method, r.Path, r.ID)
			continue
		}
		seen[r.ID] = true
		want := r.Out
		if strings.HasPrefix(want.Name(), "Page[") {
			want = want.Field(0).Type
		}
		switch want {
		case reflect.TypeFor[rest.None](), reflect.TypeFor[rest.Stream]():
			want = reflect.TypeFor[error]()
		}
		if got := method.Type.Out(0); got != want {
			t.Errorf("%s returns %v, and its route %v", r.ID, got, want)
		}
	}
}

func TestConsoleTypesReference(t *testing.T) {
	const header = "// Generated from cmd/spokefs/control/ops by 'make generate'. Do not edit.\n"
	golden.Generated(t, "../console/web/src/lib/api-types.ts", header+rest.TypeScript(Routes()))
}
