// Package arch checks the project's structure: which packages may import each other, which may import
// each library, and that the cores are pure. Its table defines the layers, and a change to it needs a
// decision record.
package arch

// module is the path all packages of ours start with.
const module = "github.com/spokefs/spokefs"

// rule says what a package may import of ours (module-relative paths; "x/..." is x and all below).
type rule struct {
	imports []string
	// testImports lists what only its tests may import, in addition to testOnly.
	testImports []string
	// pure marks a core, which only makes decisions: it has no goroutine, channel, clock, lock, I/O or
	// random source, and no range over a map without a reason given in a comment.
	pure bool
}

var all = []string{"..."}

// shipped is everything but e2e, which the binary must not link.
var shipped = []string{"cache/...", "cmd/...", "fabric/...", "internal/...", "prefetch/...", "proto/...", "protocols/...", "storage/..."}

// table lists every package that exists; packages not listed fail, and so do entries without a
// package. Test files are bound by it too, but may import suites and the packages in testOnly.
var table = map[string]rule{
	// Types and interfaces
	"fabric":                   {imports: []string{"internal/feature"}},
	"internal/feature":         {},
	"fabric/kv":                {},
	"storage":                  {},
	"storage/disk":             {},
	"internal/base/bufpool":    {},
	"internal/base/bytesample": {pure: true},
	"internal/base/tlsbatch":   {imports: []string{"internal/base/bufpool"}},
	"internal/base/inflight":   {pure: true},
	"internal/base/throttle":   {},
	"internal/base/partial":    {},
	"internal/base/hedge":      {imports: []string{"internal/base/partial", "internal/base/retry"}},
	"internal/base/percore":    {},
	"internal/base/skylake":    {},
	"internal/base/budget":     {},
	"internal/base/streaming":  {},
	"internal/base/caller":     {},
	"internal/base/socket":     {imports: []string{"internal/base/bufpool"}},
	"internal/base/invariant":  {pure: true},
	"internal/base/atomicfile": {},
	"internal/base/golden":     {},
	"internal/base/testenv":    {},
	"internal/base/waits":      {},
	"internal/base/longlock":   {},
	"internal/base/mountinfo":  {},
	"internal/base/plaincopy":  {},
	"internal/base/notice":     {},
	"internal/base/stack":      {},
	"internal/base/stall":      {},
	"internal/base/lent":       {},
	"internal/base/crash":      {},
	"internal/base/retry":      {},
	"internal/base/recent":     {},
	"proto/...":                {},
	"prefetch":                 {imports: []string{"fabric"}},

	// Cores
	"internal/traffic/delta":   {imports: []string{"storage"}},
	"internal/traffic/slicing": {imports: []string{"storage"}},
	"storage/chunk":            {imports: []string{"storage", "internal/base/bytesample", "internal/base/skylake"}},
	"cache/evict":              {imports: []string{"storage"}, pure: true},
	"fabric/manifest":          {imports: []string{"storage", "storage/chunk"}},
	"fabric/rights":            {imports: []string{"fabric", "internal/base/invariant"}, pure: true},
	"fabric/internal/parkname": {pure: true, imports: []string{"fabric"}},
	"fabric/namespace": {imports: []string{
		"fabric", "fabric/kv", "fabric/internal/parkname", "storage", "internal/base/invariant",
	}, pure: true},
	"fabric/collect": {imports: []string{"fabric", "fabric/kv", "fabric/namespace", "storage"}, pure: true},
	"fabric/system": {
		imports: []string{"fabric", "fabric/kv", "fabric/namespace", "internal/base/invariant", "storage"}, pure: true,
	},
	"fabric/survey":               {imports: []string{"fabric", "storage"}, pure: true},
	"fabric/hub/internal/surveys": {imports: []string{"fabric", "fabric/kv", "fabric/namespace", "fabric/survey"}},
	"fabric/startlist":            {imports: []string{"fabric"}},
	"fabric/hub/internal/starts":  {imports: []string{"fabric", "fabric/kv", "fabric/namespace", "fabric/startlist"}, pure: true},
	"fabric/internal/catalogue":   {imports: []string{"fabric", "fabric/namespace", "storage"}},
	"prefetch/internal/format":    {imports: []string{"prefetch"}},
	"prefetch/internal/...": {imports: []string{
		"fabric", "prefetch", "prefetch/internal/...", "internal/base/randperm", "internal/base/streaming", "internal/base/inflight",
	}, pure: true},

	// Engines
	"storage/mem":    {imports: []string{"storage", "storage/chunk", "fabric/manifest"}},
	"storage/folder": {imports: []string{"storage", "storage/disk"}},
	"storage/s3":     {imports: []string{"storage", "internal/base/socket", "internal/base/textfile", "internal/export/plain"}},
	"storage/pack":   {imports: []string{"storage", "storage/chunk", "fabric/manifest"}},
	"storage/backup": {imports: []string{"storage", "storage/disk"}},
	"storage/crypt":  {imports: []string{"storage"}},
	"cache":          {imports: []string{"storage", "storage/disk", "storage/chunk", "cache/evict", "internal/base/caller"}},
	"prefetch/engine": {
		imports: []string{"fabric", "prefetch", "prefetch/internal/..."}, testImports: []string{"fabric/...", "storage"},
	},
	"prefetch/replay":          {imports: []string{"fabric", "prefetch", "prefetch/internal/...", "internal/base/randperm"}},
	"cache/journal":            {imports: []string{"fabric", "storage", "storage/disk"}},
	"fabric/config":            {imports: []string{"fabric", "fabric/system", "prefetch", "storage", "internal/base/textfile"}},
	"internal/base/textfile":   {},
	"internal/access/password": {},
	"fabric/identity":          {imports: []string{"fabric", "storage/disk"}},
	"fabric/consensus":         {imports: []string{"fabric", "fabric/kv", "storage/disk"}},
	"fabric/consensus/model":   {imports: []string{"fabric"}},
	"fabric/memfs":             {imports: []string{"fabric"}},
	"fabric/state":             {imports: []string{"fabric", "fabric/kv", "fabric/namespace", "fabric/system", "storage", "storage/disk"}},
	"storage/storagetest":      {imports: []string{"storage", "storage/chunk", "storage/disk", "fabric/manifest"}},
	"fabric/fstest":            {imports: []string{"fabric"}},
	"fabric/hub/logtest":       {imports: []string{"fabric", "fabric/hub"}},
	"protocols/internal/...":   {imports: []string{"fabric", "fabric/fsutil", "internal/access/login", "protocols/internal/..."}},

	// Roles
	"fabric/hub/internal/group": {imports: []string{"fabric", "fabric/kv", "fabric/namespace", "storage", "storage/pack"}},
	"fabric/hub/maintenance": {imports: []string{
		"fabric", "fabric/collect", "fabric/hub/internal/group",
		"fabric/kv", "fabric/manifest", "fabric/namespace", "storage", "storage/chunk", "storage/pack",
	}},
	"fabric/hub": {imports: []string{
		"fabric", "fabric/collect", "fabric/hub/internal/group", "fabric/hub/maintenance", "fabric/kv", "fabric/namespace",
		"fabric/system", "fabric/rights", "fabric/manifest", "fabric/internal/catalogue", "storage", "storage/chunk", "storage/pack",
		"internal/export/plain", "internal/feature", "fabric/hub/internal/starts", "fabric/startlist",
		"fabric/hub/internal/surveys", "fabric/survey",
	}},
	"fabric/spoke": {imports: []string{ // spoke.go has its parts
		"fabric", "fabric/spoke/internal/...", "fabric/namespace", "fabric/rights", "fabric/manifest", "cache", "cache/journal",
		"prefetch", "prefetch/engine", "storage", "storage/chunk", "fabric/internal/parkname", "fabric/startlist", "fabric/survey",
	}, testImports: []string{"fabric/fsutil"}},
	"fabric/wire": {imports: []string{
		"internal/base/tlsbatch", "fabric/wire/internal/bulk", "fabric/startlist", "fabric/survey",
		"fabric", "fabric/namespace", "fabric/system", "fabric/rights", "fabric/identity", "storage", "proto/...",
	}},
	"fabric/wire/internal/bulk": {imports: []string{"internal/base/bufpool"}},
	"fabric/admin": {imports: []string{
		"fabric", "prefetch", "fabric/namespace", "fabric/system", "fabric/rights", "fabric/identity", "storage", "proto/...",
	}},

	// Nodes: the control plane, without front ends
	"fabric/fsutil": {imports: []string{"fabric", "fabric/internal/parkname"}, testImports: []string{"fabric/namespace", "fabric/spoke"}},
	"fabric/host":   {imports: []string{"fabric", "fabric/config", "storage", "storage/crypt", "storage/disk", "internal/export/plain"}},
	"internal/site/diskcache": {imports: []string{
		"cache", "fabric/admin", "fabric/config", "fabric/host", "storage/disk",
	}},
	"internal/site/nfspeers": {imports: []string{"internal/site/sitecache", "internal/base/socket"}},
	"internal/site/sitecache": {
		imports: []string{"cache", "fabric/manifest", "storage", "internal/base/tlsbatch"}, testImports: []string{"fabric/identity"},
	},
	"fabric/spokenode/internal/mirror":      {imports: []string{"cache/journal", "fabric", "storage/disk"}},
	"internal/host/machine/internal/awskms": {imports: []string{"storage", "storage/crypt"}},
	"internal/host/objectstore/...": {imports: []string{
		"storage", "internal/host/objectstore", "internal/base/textfile", "internal/export/plain",
	}},
	"internal/host/machine/internal/proxydial": {},
	"internal/host/machine/internal/bootclock": {},
	"internal/host/machine": {imports: []string{
		"internal/host/machine/internal/awskms", "internal/host/machine/internal/bootclock", "internal/host/objectstore/...",
		"internal/host/machine/internal/proxydial", "fabric", "fabric/config", "fabric/host", "protocols/fuse", "storage/...",
		"internal/export/plain",
	}},
	"fabric/spokenode": {imports: []string{"cache/...", "fabric", "fabric/admin", "fabric/config", "fabric/host", "fabric/identity",
		"fabric/fsutil", "fabric/namespace", "fabric/rights", "fabric/spoke", "fabric/system", "fabric/wire", "internal/access/accesslog",
		"internal/site/diskcache", "fabric/spokenode/internal/mirror", "internal/site/sitecache", "internal/traffic/congestion",
		"storage", "storage/chunk", "storage/crypt", "storage/disk", "storage/pack"},
		testImports: []string{"internal/host/machine"}},
	"fabric/hubnode": {imports: []string{"cache", "fabric/...", "internal/access/accesslog", "internal/access/audit", "internal/export/...",
		"fabric/hubnode/internal/dirtotals", "internal/site/diskcache", "internal/access/login", "internal/access/password",
		"internal/access/keyuse", "internal/traffic/congestion",
		"storage", "storage/backup", "storage/chunk", "storage/crypt", "storage/disk", "storage/pack"},
		testImports: []string{"internal/host/machine", "internal/monitor/health", "storage/folder"}},
	"fabric/hubnode/internal/jobs":      {imports: []string{"fabric", "fabric/admin", "storage"}},
	"fabric/hubnode/internal/raftgroup": {imports: []string{"fabric", "fabric/consensus", "fabric/hub"}},
	"fabric/hubnode/internal/systemgroup": {imports: []string{
		"fabric", "fabric/config", "fabric/host", "fabric/hub", "fabric/hubnode/internal/raftgroup", "fabric/kv", "fabric/namespace",
		"fabric/system"}},
	"fabric/hubnode/internal/upgrade": {
		imports: []string{"fabric", "fabric/host", "fabric/hubnode/internal/...", "fabric/system", "storage/disk"},
	},
	"fabric/hubnode/internal/allotment": {imports: []string{
		"fabric", "fabric/hubnode/internal/raftgroup", "fabric/hubnode/internal/serving", "fabric/hubnode/internal/systemgroup",
		"fabric/kv", "fabric/namespace", "fabric/system"}},
	"fabric/hubnode/internal/datadir": {imports: []string{
		"fabric", "fabric/config", "fabric/fsutil", "fabric/host", "fabric/hubnode/internal/replica", "fabric/kv", "fabric/namespace",
		"fabric/identity", "fabric/state", "fabric/system", "internal/access/audit", "storage/backup", "storage/disk"}},
	"fabric/hubnode/internal/recoverykey": {imports: []string{"fabric/identity", "internal/base/textfile"}},
	"fabric/hubnode/internal/hubbucket": {imports: []string{
		"fabric", "fabric/config", "fabric/host", "fabric/hubnode/internal/...", "fabric/namespace",
		"storage", "storage/backup", "storage/chunk", "storage/crypt", "storage/disk", "storage/pack"}},
	"fabric/hubnode/internal/exports": {imports: []string{
		"fabric", "fabric/admin", "fabric/config", "fabric/host", "fabric/hub", "fabric/hubnode/internal/...", "fabric/kv",
		"fabric/namespace", "fabric/state", "fabric/system", "fabric/fsutil", "internal/export",
		"storage", "storage/chunk", "storage/disk"}},
	"fabric/hubnode/internal/rescue": {imports: []string{
		"fabric", "fabric/internal/parkname", "fabric/kv", "fabric/manifest", "fabric/namespace", "fabric/wire",
		"storage", "storage/chunk"}},
	"fabric/hubnode/internal/shipping": {imports: []string{
		"fabric", "fabric/admin", "fabric/config", "fabric/consensus", "fabric/host", "fabric/hub/...", "fabric/hubnode/internal/...",
		"fabric/identity", "fabric/namespace", "fabric/system", "fabric/wire", "internal/access/accesslog",
		"storage", "storage/backup", "storage/disk", "storage/pack"}},
	"fabric/hubnode/internal/standby": {imports: []string{
		"fabric", "fabric/admin", "fabric/config", "fabric/host", "fabric/hubnode/internal/...", "fabric/identity", "fabric/namespace",
		"fabric/hub/maintenance", "fabric/state", "fabric/system", "internal/access/audit",
		"storage", "storage/crypt", "storage/disk", "storage/pack"}},
	"fabric/hubnode/internal/fsck": {imports: []string{
		"fabric", "fabric/admin", "fabric/config", "fabric/host", "fabric/hub/...", "fabric/hubnode/internal/hubbucket",
		"fabric/hubnode/internal/serving", "fabric/namespace", "fabric/state", "storage", "storage/chunk", "storage/disk",
		"storage/pack"}},
	"fabric/hubnode/internal/residency": {imports: []string{
		"fabric", "fabric/admin", "fabric/hub", "fabric/hubnode/internal/...", "fabric/kv", "fabric/namespace", "fabric/system",
		"fabric/wire"}},
	"fabric/hubnode/internal/backups": {imports: []string{
		"fabric", "fabric/admin", "fabric/config", "fabric/consensus", "fabric/host", "fabric/hubnode/internal/...",
		"fabric/namespace", "storage", "storage/backup", "storage/disk"}},
	"fabric/hubnode/internal/restore": {imports: []string{
		"fabric", "fabric/admin", "fabric/config", "fabric/fsutil", "fabric/host", "fabric/hubnode/internal/...", "fabric/kv",
		"fabric/identity", "fabric/namespace", "fabric/state", "fabric/system", "internal/access/audit",
		"storage", "storage/backup", "storage/disk", "storage/pack"}},
	"fabric/hubnode/internal/adminop": {imports: []string{
		"fabric", "fabric/admin", "fabric/config", "fabric/hubnode/internal/serving", "fabric/hubnode/internal/systemgroup",
		"fabric/kv", "fabric/system"}},
	"fabric/hubnode/internal/accounts": {imports: []string{
		"fabric", "fabric/admin", "fabric/hubnode/internal/...", "fabric/kv", "fabric/system", "internal/access/login",
		"internal/access/password", "storage/backup"}},
	"fabric/hubnode/internal/admission": {imports: []string{
		"fabric", "fabric/admin", "fabric/hubnode/internal/...", "fabric/identity", "fabric/system", "storage/backup"}},
	"fabric/hubnode/internal/serving": {imports: []string{
		"fabric", "fabric/admin", "fabric/fsutil", "fabric/hub/...", "fabric/hubnode/internal/...", "fabric/namespace",
		"fabric/system", "fabric/wire", "storage/disk", "storage/pack"}},
	"fabric/hubnode/internal/accesses": {imports: []string{
		"fabric", "fabric/admin", "fabric/hubnode/internal/...", "fabric/kv", "fabric/namespace", "fabric/system",
		"internal/access/accesslog"}},
	"fabric/hubnode/internal/imports": {imports: []string{
		"fabric", "fabric/admin", "fabric/config", "fabric/fsutil", "fabric/hubnode/internal/...", "fabric/kv", "fabric/namespace",
		"internal/export/plain", "storage"}},
	"fabric/hubnode/internal/settings": {imports: []string{
		"fabric", "fabric/admin", "fabric/fsutil", "fabric/hubnode/internal/...", "fabric/kv", "fabric/namespace", "fabric/system",
		"storage", "storage/chunk"}},
	"fabric/hubnode/internal/trees": {imports: []string{
		"fabric", "fabric/admin", "fabric/fsutil", "fabric/hubnode/internal/...", "fabric/internal/parkname", "fabric/kv",
		"fabric/namespace", "fabric/system", "storage"}},
	"fabric/hubnode/internal/upkeep": {imports: []string{
		"fabric", "fabric/admin", "fabric/collect", "fabric/hub/maintenance", "fabric/hubnode/internal/...", "fabric/kv",
		"fabric/namespace", "fabric/system", "storage", "storage/crypt"}},
	"fabric/hubnode/internal/replica": {imports: []string{
		"fabric", "fabric/consensus", "fabric/kv", "fabric/state", "storage", "storage/backup", "storage/disk"}},

	// The admin API: roles, the audit log and REST
	"internal/access/accesslog":         {imports: []string{"fabric", "fabric/admin", "storage", "storage/disk"}},
	"fabric/hubnode/internal/diskspace": {imports: []string{"fabric/hub", "storage/disk"}},
	"fabric/hubnode/internal/dirsource": {imports: []string{"fabric", "fabric/namespace", "internal/base/stall", "storage"}},
	"fabric/hubnode/internal/dirtotals": {imports: []string{"fabric", "fabric/kv", "fabric/namespace"}},
	"internal/control/hubtest": {imports: []string{
		"fabric/admin", "fabric/config", "fabric/hubnode", "fabric/system", "internal/host/machine"}},
	"internal/control/console": {},
	"internal/base/keylimit":   {},
	"internal/access/audit":    {imports: []string{"fabric", "fabric/admin", "internal/base/keylimit", "storage/disk"}},
	"internal/control/gateway": {imports: []string{
		"fabric", "fabric/admin", "fabric/hubnode", "fabric/namespace", "fabric/system", "internal/access/audit", "internal/base/keylimit",
		"internal/control/console",
	}},
	"fabric/api": {imports: []string{"fabric", "fabric/admin", "fabric/system", "prefetch"}},
	"internal/control/rest": {imports: []string{"fabric", "fabric/admin", "fabric/api", "fabric/config", "fabric/hubnode", "fabric/system",
		"internal/control/console", "internal/control/gateway", "internal/base/tlsfiles", "protocols/web/..."},
		testImports: []string{"internal/access/audit"}},
	"internal/control/ops": {imports: []string{"fabric", "fabric/admin",
		"fabric/api", "fabric/namespace", "fabric/system", "internal/access/audit",
		"internal/control/gateway", "internal/control/rest", "prefetch", "storage", "storage/backup"},
		testImports: []string{"fabric/config"}},
	"internal/control/ops/generate": {imports: []string{"internal/control/portalopts"}},
	"internal/control/portalopts":   {},
	"internal/control/usage":        {imports: []string{"fabric/admin", "storage/disk"}},

	// Front ends
	"protocols/nfs/internal/state4": {imports: []string{"fabric"}, pure: true},
	"protocols/nfs/...": {imports: []string{
		"fabric", "internal/base/socket", "internal/access/squash", "protocols/internal/...", "protocols/nfs/...",
	}, testImports: []string{"fabric/spoke"}},
	"protocols/fuse": {imports: []string{
		"fabric", "protocols/internal/...", "protocols/fuse/internal/...", "internal/base/caller", "internal/base/streaming",
	}},
	"protocols/fuse/internal/...": {imports: []string{"internal/base/plaincopy"}},
	"protocols/s3/...": {imports: []string{
		"fabric", "protocols/internal/...", "protocols/s3/...", "internal/access/squash", "internal/hints/plan",
		"internal/base/keylimit", "internal/base/tlsfiles",
	}, testImports: []string{"fabric/spoke"}},
	"protocols/sftp": {imports: []string{"fabric", "protocols/internal/...", "internal/access/login"}},
	"protocols/ftp":  {imports: []string{"fabric", "protocols/internal/...", "internal/access/login"}},
	"protocols/web/...": {imports: []string{
		"fabric", "protocols/internal/...", "protocols/web/...", "internal/access/login",
	}},
	"protocols/smb/...": {imports: []string{
		"fabric", "internal/base/caller", "protocols/smb/...", "internal/access/login",
	}},
	"internal/access/keyuse":               {},
	"internal/access/squash":               {imports: []string{"fabric"}},
	"internal/access/login":                {imports: []string{"fabric", "internal/access/squash", "internal/base/keylimit"}},
	"cmd/spokefs/node/internal/serverkeys": {imports: []string{"storage/disk"}},
	"internal/base/tlsfiles":               {},

	// Monitoring and WAN limits
	"internal/traffic/observe":    {imports: []string{"fabric"}},
	"internal/monitor/tracing":    {imports: []string{"internal/traffic/observe"}},
	"internal/monitor/health":     {imports: []string{"fabric/admin"}, testImports: []string{"fabric", "fabric/system"}},
	"internal/monitor/metrics":    {imports: []string{"fabric/admin", "internal/monitor/health"}},
	"internal/traffic/congestion": {},
	"internal/traffic/bottleneck": {},
	"internal/traffic/transfer":   {imports: []string{"storage"}},
	"internal/traffic/wanlimit":   {imports: []string{"fabric", "storage"}},

	// Exports
	"internal/export/plain": {imports: []string{"fabric", "storage"}},
	"internal/export": {imports: []string{
		"fabric", "fabric/fsutil", "fabric/kv", "fabric/manifest", "fabric/namespace", "internal/export/plain", "storage", "storage/chunk",
	}},

	// Reads and writes that skip the hub
	"internal/traffic/direct": {imports: []string{"fabric", "internal/base/socket", "internal/base/tlsbatch", "storage"}},

	// Hints: plans, warm-up and pins
	"internal/hints/treewalk": {imports: []string{"fabric"}},
	"internal/hints/warmup": {imports: []string{
		"cache", "fabric", "fabric/admin", "fabric/survey", "internal/hints/treewalk", "storage",
	}, testImports: []string{"fabric/fsutil", "fabric/spoke"}},
	"internal/hints/plan":    {imports: []string{"fabric", "internal/base/caller", "internal/base/randperm", "internal/hints/treewalk"}},
	"internal/hints/ownjobs": {imports: []string{"fabric", "internal/hints/plan", "internal/hints/treewalk", "prefetch"}},
	"internal/hints/planfs":  {imports: []string{"fabric", "internal/hints/plan"}},

	// Benchmarks that ship in the binary
	"internal/base/randperm":   {pure: true},
	"internal/bench/nfsclient": {},
	"internal/bench/child":     {},
	"internal/bench/testbed":   {imports: []string{"fabric/admin", "fabric/system", "internal/bench/child"}},
	"internal/bench/demo": {imports: []string{
		"fabric/admin", "internal/bench/nfsclient", "internal/bench/testbed", "protocols/fuse",
	}},
	"internal/bench/trainbench": {imports: []string{
		"fabric/admin", "internal/bench/nfsclient", "internal/hints/plan", "internal/hints/planfs",
		"internal/base/randperm", "internal/bench/testbed",
	}},

	// Parts of the command line
	"cmd/spokefs/internal/completion": {},
	"cmd/spokefs/internal/manpage":    {},
	"cmd/spokefs/internal/doctor": {imports: []string{"fabric/admin", "fabric/config", "internal/feature",
		"fabric/host", "fabric/hubnode", "fabric/identity", "fabric/wire", "internal/host/machine", "internal/traffic/congestion",
		"internal/host/mounts", "internal/site/diskcache", "protocols/fuse", "storage", "storage/disk", "storage/pack"},
		testImports: []string{"storage/folder"}},
	"cmd/spokefs/internal/support": {imports: []string{
		"fabric/admin", "fabric/config", "fabric/host", "cmd/spokefs/internal/doctor", "internal/host/mounts", "internal/base/textfile",
	}},
	"cmd/spokefs/internal/progress": {},
	"cmd/spokefs/internal/treecopy": {imports: []string{"fabric", "fabric/admin"}},
	"internal/host/mounts":          {imports: []string{"fabric/config"}},
	"internal/setup": {imports: []string{"fabric", "fabric/admin", "fabric/api",
		"fabric/config", "fabric/host", "fabric/hubnode", "fabric/identity", "fabric/spokenode",
		"fabric/system", "fabric/wire", "internal/site/diskcache", "storage", "storage/crypt", "storage/pack"}},
	"cmd/spokefs/node/internal/reload": {imports: []string{"fabric/config"}},

	// Kubernetes and Slurm
	"protocols/csi/...": {imports: []string{
		"fabric", "fabric/admin", "fabric/api", "fabric/config", "fabric/system", "prefetch", "internal/host/mounts", "protocols/csi/...",
	}},
	"internal/host/mountkeeper": {},
	"cmd/spokefs/internal/kube": {imports: []string{"fabric", "fabric/admin",
		"fabric/api", "fabric/config", "fabric/identity", "fabric/system", "internal/setup",
		"internal/base/textfile"}},
	"cmd/spokefs/internal/slurm": {imports: []string{
		"fabric", "fabric/admin", "fabric/config", "internal/host/mounts", "internal/hints/treewalk",
	}},

	// Commands and end-to-end tests
	"cmd/spokefs/node":    {imports: shipped},
	"cmd/spokefs":         {imports: shipped},
	"e2e/...":             {imports: all},
	"internal/examplehub": {imports: all},
	"internal/fronttest":  {imports: all},
}

// hooks may be imported by any package that imports something of ours and is not a pure core.
var hooks = []string{"internal/base/atomicfile", "internal/base/mountinfo", "internal/base/plaincopy", "internal/base/retry",
	"internal/base/notice", "internal/base/stall", "internal/base/waits", "internal/base/longlock", "internal/base/recent",
	"internal/base/bufpool", "internal/base/caller", "internal/traffic/observe", "internal/traffic/wanlimit", "internal/traffic/direct",
	"internal/traffic/bottleneck", "internal/base/percore", "internal/traffic/slicing", "internal/base/stack", "internal/base/budget",
	"internal/base/crash", "internal/base/invariant", "internal/base/inflight", "internal/base/throttle", "internal/base/partial",
	"internal/base/hedge", "internal/base/lent", "internal/traffic/transfer", "internal/traffic/delta"}

// testOnly may be imported by any test, and by nothing else outside e2e.
var testOnly = []string{
	"internal/base/golden", "internal/base/testenv", "fabric/fstest", "fabric/memfs", "storage/chunk", "fabric/hub/logtest",
	"internal/control/hubtest",
	"storage/storagetest", "storage/mem", "storage/disk", "fabric/kv", "fabric/consensus/model", "e2e/...",
	"internal/examplehub", "internal/fronttest", part("parttest"),
}

// importers says which packages may import a library; the key is a prefix of its import paths.
var importers = map[string][]string{
	"github.com/cockroachdb/pebble/v2/vfs": {"storage/disk"},
	"github.com/cockroachdb/pebble/v2":     {"fabric/state", "cache", "storage/disk"},
	"github.com/hashicorp/memberlist":      {"internal/site/sitecache"},
	"github.com/hashicorp/raft":            {"fabric/consensus"},
	"github.com/aws/": {
		"storage/s3", "internal/setup", "internal/host/machine/internal/awskms",
		"protocols/s3/...", "internal/bench/trainbench", "internal/bench/demo", "e2e/...",
	},
	"github.com/versity/":                     {"protocols/s3/..."},
	"github.com/hanwen/go-fuse":               {"protocols/fuse", "e2e/..."},
	"github.com/Azure/":                       {"internal/host/objectstore/azure", "e2e/..."},
	"github.com/pkg/sftp":                     {"protocols/sftp", "e2e/..."},
	"github.com/fclairamb/":                   {"protocols/ftp"},
	"github.com/prometheus/":                  {"internal/monitor/metrics", "e2e/..."},
	"go.opentelemetry.io/":                    {"internal/traffic/observe", "internal/monitor/tracing", "e2e/..."},
	"github.com/buildbarn/go-xdr":             {"protocols/nfs/...", "e2e/..."},
	"google.golang.org/grpc":                  {"fabric/wire", "fabric/admin", "proto/...", "protocols/csi/...", "e2e/..."},
	"github.com/container-storage-interface/": {"protocols/csi/...", "e2e/..."},
}

// planned lists entries whose package is still to come.
var planned = map[string]bool{}
