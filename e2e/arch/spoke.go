package arch

import "maps"

func part(name string) string { return "fabric/spoke/internal/" + name }

func init() { maps.Copy(table, spokeParts) }

// spokeParts has the parts of a spoke, from the bottom up. Those up to meta hold state under its lock, so they must never import
// a part that has a disk or the hub: cache, journaling, remote or one after those. They use only the types of content and journal.
var spokeParts = map[string]rule{
	part("env"):        {imports: []string{"fabric", "fabric/feature"}},
	part("contention"): {imports: []string{"fabric"}},
	part("order"): {imports: []string{
		"fabric", "fabric/namespace",
	}},
	part("jobs"):      {imports: []string{part("env"), part("order"), "fabric"}},
	part("locktable"): {imports: []string{part("jobs"), "fabric", "fabric/namespace"}},
	part("earlier"):   {imports: []string{"storage"}},
	part("content"): {imports: []string{
		part("earlier"), "cache", "cache/journal", "fabric", "storage/manifest", "fabric/namespace", "storage", "storage/chunk",
		"internal/bytesample",
	}},
	part("ahead"):     {imports: []string{part("content"), "cache", "fabric", "fabric/namespace", "prefetch/engine", "storage"}},
	part("observers"): {imports: []string{"fabric", "fabric/namespace"}},
	part("dirty"): {imports: []string{
		part("content"), part("env"), part("jobs"), part("order"), "cache/journal", "fabric", "storage/manifest", "fabric/namespace",
		"storage", "storage/chunk",
	}},
	part("oplog"): {imports: []string{
		part("env"), part("jobs"), part("order"), "cache/journal", "fabric", "fabric/namespace", "internal/invariant",
	}},
	part("markers"): {imports: []string{
		"fabric", "fabric/namespace",
	}},
	part("names"): {imports: []string{
		part("content"), part("dirty"), part("env"), "fabric", "fabric/namespace", "fabric/rights", "prefetch",
	}},
	part("pending"): {imports: []string{
		part("dirty"), part("env"), part("jobs"), part("locktable"), part("markers"), part("names"), part("oplog"), part("order"),
		"fabric", "fabric/namespace", "fabric/rights", "storage/chunk",
	}, testImports: []string{"cache/journal"}},
	part("guess"): {imports: []string{
		part("contention"), part("dirty"), part("names"), "fabric", "fabric/namespace", "fabric/rights",
	}},
	part("meta"): {imports: []string{
		part("content"), part("dirty"), part("env"), part("guess"), part("jobs"), part("locktable"), part("markers"), part("names"),
		part("oplog"), part("order"), part("pending"), "fabric", "fabric/namespace", "fabric/rights", "prefetch", "storage/chunk",
	}},
	part("journaling"): {imports: []string{
		part("dirty"), part("env"), part("meta"), part("oplog"), "cache/journal", "fabric", "fabric/namespace",
	}},
	part("remote"): {imports: []string{
		part("env"), part("journaling"), part("locktable"), part("meta"), "cache", "fabric", "fabric/namespace", "fabric/rights",
		"fabric/startlist", "fabric/survey", "storage",
	}},
	part("starts"): {imports: []string{part("env"), "fabric", "fabric/startlist", "prefetch"}},
	part("quota"):  {imports: []string{part("dirty"), part("env"), "fabric", "fabric/namespace"}},
	part("orphans"): {imports: []string{
		part("dirty"), part("env"), part("journaling"), part("meta"), part("order"), part("quota"), part("remote"), "fabric",
		"fabric/namespace", "fabric/rights",
	}},
	part("commands"): {imports: []string{
		part("env"), part("journaling"), part("meta"), part("observers"), part("orphans"), part("remote"), "fabric",
		"fabric/namespace",
	}},
	part("upload"): {imports: []string{
		part("content"), part("env"), part("order"), part("remote"), "fabric", "fabric/namespace", "storage",
	}, testImports: []string{"cache", "cache/journal", "storage/chunk", "storage/disk"}},
	part("writeback"): {imports: []string{
		part("commands"), part("content"), part("dirty"), part("env"), part("jobs"), part("journaling"), part("locktable"),
		part("meta"), part("observers"), part("oplog"), part("order"), part("orphans"), part("quota"), part("remote"), "cache",
		"cache/journal", "fabric", "fabric/internal/parkname", "fabric/namespace", "fabric/rights", "internal/invariant",
		"storage", part("upload"),
	}},
	part("changes"): {imports: []string{
		part("commands"), part("env"), part("jobs"), part("journaling"), part("locktable"), part("meta"), part("oplog"),
		part("order"), part("orphans"), part("pending"), part("remote"), part("writeback"), "fabric", "fabric/namespace",
		"fabric/rights", "storage", part("content"), part("upload"),
	}},
	part("locks"): {imports: []string{
		part("contention"), part("dirty"), part("env"), part("locktable"), part("meta"), part("order"), part("remote"),
		part("writeback"), "fabric", "fabric/namespace",
	}},
	part("snapshot"): {imports: []string{
		part("content"), part("env"), part("meta"), "cache", "fabric", "fabric/internal/catalogue", "fabric/namespace", "storage",
	}},
	part("recovery"): {imports: []string{
		part("content"), part("dirty"), part("env"), part("journaling"), part("markers"), part("meta"), part("oplog"), part("order"),
		part("remote"), part("writeback"), "cache/journal", "fabric", "fabric/namespace", "fabric/rights", "storage", "storage/chunk",
	}},
	part("session"): {imports: []string{
		part("dirty"), part("env"), part("locks"), part("meta"), part("observers"), part("quota"), part("recovery"),
		part("oplog"), part("order"), part("remote"),
		part("writeback"), "cache", "fabric", "fabric/namespace", "fabric/rights", "storage", "storage/chunk",
	}},
	part("parts"): {imports: []string{
		part("changes"), part("commands"), part("content"), part("env"), part("jobs"), part("journaling"), part("locks"),
		part("locktable"), part("meta"), part("observers"), part("order"), part("orphans"), part("quota"), part("recovery"),
		part("remote"), part("session"), part("upload"), part("writeback"), "cache", "cache/journal", "fabric", "storage/chunk",
	}},
	part("parttest"): {imports: []string{ // only tests may import it
		part("..."), "cache", "cache/journal", "e2e/local", "fabric", "fabric/namespace", "fabric/rights", "fabric/spoke",
		"storage/chunk", "storage/disk",
	}},
}
