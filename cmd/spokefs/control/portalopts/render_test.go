package portalopts

import (
	"slices"
	"strings"
	"testing"
)

func TestOneRowAddsAnOptionAtTheEndOfEveryForm(t *testing.T) {
	row := option{name: "IdleTTL", goType: "time.Duration", doc: "is new.", help: "New."}
	sources := renderer{append(slices.Clone(table), row), func(string) string { return "" }}.sources()
	for file, parts := range map[string][]string{
		"fabric/policy_gen.go": {"IdleTTL time.Duration\n}"},
		"fabric/system/portal_gen.go": {
			"IdleTTL time.Duration `json:\",omitempty\"`\n}", "IdleTTL: p.IdleTTL,",
		},
		"fabric/api/portal_gen.go":               {"IdleTTL time.Duration `json:\"idle_ttl_ns,omitempty\"`\n}"},
		"cmd/spokefs/control/ops/portals_gen.go": {"IdleTTL: p.IdleTTL,"},
		"cmd/spokefs/portal_gen.go":              {"`name:\"idle-ttl\" help:\"New.\"`\n}", `"idle_ttl_ns": p.IdleTTL,`, `"idle-ttl=", p.IdleTTL`},
	} {
		for _, part := range parts {
			if !strings.Contains(sources[file], part) {
				t.Errorf("%s lacks %q", file, part)
			}
		}
	}
}
