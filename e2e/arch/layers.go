package arch

// layers orders the directories from the bottom up. A package imports only from its own layer and the ones below it, and
// belongs to the layer with the longest pattern that matches it.
var layers = []layer{
	{"helpers", []string{"internal/..."}},
	{"types", []string{"fabric", "fabric/budget", "fabric/caller", "fabric/feature", "fabric/observe", "proto/..."}},
	{"storage", []string{"storage/..."}},
	{"the cache and prefetch", []string{"cache/...", "prefetch/..."}},
	{"what hubs and spokes share", []string{"fabric/..."}},
	{"the spoke", []string{"fabric/spoke/..."}},
	{"the hub", []string{"fabric/hub/..."}}, // it serves its own clients through a spoke
	{"front ends", []string{"protocols/..."}},
	{"the program", []string{"cmd/...", "deploy/python"}},
	{"end-to-end tests", []string{"e2e/...", part("parttest")}},
}

type layer struct {
	name     string
	patterns []string
}
