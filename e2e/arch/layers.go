package arch

// layers orders the tree from the bottom up. A package imports only from its own layer and the ones below it, and
// belongs to the layer with the longest pattern that matches it. Each group in internal/ lies in one layer.
var layers = []layer{
	{"base", []string{"internal/base/..."}},
	{"types and interfaces", []string{"fabric", "fabric/kv", "internal/feature", "prefetch", "proto/...", "storage", "storage/disk"}},
	{"traffic", []string{"internal/traffic/..."}},
	{"cores, engines and roles", []string{"cache/...", "fabric/...", "internal/export/...", "prefetch/...", "storage/..."}},
	{"services of a node", []string{"internal/access/...", "internal/hints/...", "internal/monitor/...", "internal/site/..."}},
	{"nodes and front ends", []string{"fabric/hubnode/...", "fabric/spokenode/...", "protocols/..."}},
	{"around a node", []string{"internal/bench/...", "internal/control/...", "internal/host/...", "internal/setup/..."}},
	{"programs", []string{"cmd/...", "protocols/csi/..."}},
	{"end-to-end tests", []string{"e2e/...", "internal/examplehub", "internal/fronttest", part("parttest")}},
}

type layer struct {
	name     string
	patterns []string
}
