// Package arch checks the project's structure: which packages may import each other, which may import
// each library, and that the cores are pure. The directories define the layers (layers.go), and the table here
// narrows what each package may import.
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
var shipped = []string{
	"cache/...", "cmd/...", "deploy/python", "fabric/...", "internal/...", "prefetch/...", "proto/...", "protocols/...", "storage/...",
}

// table lists every package that exists; packages not listed fail, and so do entries without a
// package. Test files are bound by it too, but may import suites and the packages in testOnly.
var table = map[string]rule{
	// Helpers
	"internal/atomicfile": {},
	"internal/bufpool":    {},
	"internal/bytesample": {pure: true},
	"internal/crash":      {},
	"internal/golden":     {},
	"internal/hedge":      {imports: []string{"internal/partial", "internal/retry"}},
	"internal/inflight":   {pure: true},
	"internal/invariant":  {pure: true},
	"internal/keylimit":   {},
	"internal/lent":       {},
	"internal/longlock":   {},
	"internal/mountinfo":  {},
	"internal/notice":     {},
	"internal/partial":    {},
	"internal/percore":    {},
	"internal/plural":     {pure: true},
	"internal/randperm":   {pure: true},
	"internal/recent":     {},
	"internal/retry":      {},
	"internal/skylake":    {},
	"internal/socket":     {imports: []string{"internal/bufpool"}},
	"internal/stack":      {},
	"internal/stall":      {},
	"internal/testenv":    {},
	"internal/textfile":   {},
	"internal/throttle":   {},
	"internal/tlsbatch":   {imports: []string{"internal/bufpool"}},
	"internal/tlsfiles":   {},
	"internal/waits":      {},

	// Storage, the cache and prefetch
	"cache": {imports: []string{
		"cache/evict", "fabric/caller", "storage", "storage/chunk", "storage/disk",
	}},
	"cache/evict":     {pure: true, imports: []string{"storage"}},
	"cache/journal":   {imports: []string{"fabric", "storage", "storage/disk"}},
	"cache/plaincopy": {},
	"prefetch":        {imports: []string{"fabric"}},
	"prefetch/engine": {imports: []string{
		"fabric", "prefetch", "prefetch/internal/...",
	}, testImports: []string{"fabric/...", "storage"}},
	"prefetch/internal/...": {pure: true, imports: []string{
		"fabric", "internal/inflight", "internal/randperm", "prefetch", "prefetch/internal/...", "prefetch/streaming",
	}},
	"prefetch/internal/format": {imports: []string{"prefetch"}},
	"prefetch/replay": {imports: []string{
		"fabric", "internal/randperm", "prefetch", "prefetch/internal/...",
	}},
	"prefetch/streaming": {},
	"storage":            {},
	"storage/azure": {imports: []string{
		"internal/textfile", "storage", "storage/objectstore", "storage/plain",
	}},
	"storage/backup": {imports: []string{"storage", "storage/disk"}},
	"storage/chunk":  {imports: []string{"internal/bytesample", "internal/skylake", "storage"}},
	"storage/crypt":  {imports: []string{"storage"}},
	"storage/disk":   {},
	"storage/folder": {imports: []string{"storage", "storage/disk"}},
	"storage/gcs": {imports: []string{
		"internal/textfile", "storage", "storage/objectstore", "storage/plain",
	}},
	"storage/manifest":    {imports: []string{"storage", "storage/chunk"}},
	"storage/mem":         {imports: []string{"storage", "storage/chunk", "storage/manifest"}},
	"storage/objectstore": {imports: []string{"internal/textfile", "storage", "storage/plain"}},
	"storage/pack":        {imports: []string{"storage", "storage/chunk", "storage/manifest"}},
	"storage/plain":       {imports: []string{"fabric", "storage"}},
	"storage/s3": {imports: []string{
		"internal/socket", "internal/textfile", "storage", "storage/plain",
	}},
	"storage/storagetest": {imports: []string{
		"storage", "storage/chunk", "storage/disk", "storage/manifest",
	}},
	"storage/transfer":            {imports: []string{"storage"}},
	"storage/transfer/bottleneck": {},
	"storage/transfer/delta":      {imports: []string{"storage"}},
	"storage/transfer/direct": {imports: []string{
		"fabric", "internal/socket", "internal/tlsbatch", "storage",
	}},
	"storage/transfer/slicing":  {imports: []string{"storage"}},
	"storage/transfer/wanlimit": {imports: []string{"fabric", "storage"}},

	// What hubs and spokes share
	"fabric":                  {imports: []string{"fabric/feature"}},
	"fabric/access/accesslog": {imports: []string{"fabric", "fabric/admin", "storage", "storage/disk"}},
	"fabric/access/audit": {imports: []string{
		"fabric", "fabric/admin", "internal/keylimit", "storage/disk",
	}},
	"fabric/access/keyuse":   {},
	"fabric/access/login":    {imports: []string{"fabric", "fabric/access/squash", "internal/keylimit"}},
	"fabric/access/password": {},
	"fabric/access/squash":   {imports: []string{"fabric"}},
	"fabric/admin": {imports: []string{
		"fabric", "fabric/identity", "fabric/namespace", "fabric/rights", "fabric/system", "prefetch", "proto/...", "storage",
	}},
	"fabric/api":    {imports: []string{"fabric", "fabric/admin", "fabric/system", "prefetch"}},
	"fabric/budget": {},
	"fabric/caller": {},
	"fabric/config": {imports: []string{
		"fabric", "fabric/system", "internal/textfile", "prefetch", "storage",
	}},
	"fabric/feature": {},
	"fabric/fstest":  {imports: []string{"fabric"}},
	"fabric/fsutil": {imports: []string{
		"fabric", "fabric/internal/parkname",
	}, testImports: []string{"fabric/namespace", "fabric/spoke"}},
	"fabric/host": {imports: []string{
		"fabric", "fabric/config", "storage", "storage/crypt", "storage/disk", "storage/plain",
	}},
	"fabric/host/diskcache": {imports: []string{
		"cache", "fabric/admin", "fabric/config", "fabric/host", "storage/disk",
	}},
	"fabric/identity":           {imports: []string{"fabric", "storage/disk"}},
	"fabric/internal/catalogue": {imports: []string{"fabric", "fabric/namespace", "storage"}},
	"fabric/internal/parkname":  {pure: true, imports: []string{"fabric"}},
	"fabric/kv":                 {},
	"fabric/memfs":              {imports: []string{"fabric"}},
	"fabric/namespace": {pure: true, imports: []string{
		"fabric", "fabric/internal/parkname", "fabric/kv", "internal/invariant", "storage",
	}},
	"fabric/observe":   {imports: []string{"fabric"}},
	"fabric/rights":    {pure: true, imports: []string{"fabric", "internal/invariant"}},
	"fabric/startlist": {imports: []string{"fabric"}},
	"fabric/survey":    {pure: true, imports: []string{"fabric", "storage"}},
	"fabric/system": {pure: true, imports: []string{
		"fabric", "fabric/kv", "fabric/namespace", "internal/invariant", "storage",
	}},
	"fabric/wire": {imports: []string{
		"fabric", "fabric/identity", "fabric/namespace", "fabric/rights", "fabric/startlist", "fabric/survey", "fabric/system",
		"fabric/wire/internal/bulk", "internal/tlsbatch", "proto/...", "storage",
	}},
	"fabric/wire/congestion":    {},
	"fabric/wire/internal/bulk": {imports: []string{"internal/bufpool"}},
	"proto/...":                 {},

	// The hub
	"fabric/hub": {imports: []string{
		"fabric", "fabric/feature", "fabric/hub/collect", "fabric/hub/internal/group", "fabric/hub/internal/starts",
		"fabric/hub/internal/surveys", "fabric/hub/maintenance", "fabric/internal/catalogue", "fabric/kv", "fabric/namespace",
		"fabric/rights", "fabric/startlist", "fabric/survey", "fabric/system", "storage", "storage/chunk", "storage/manifest",
		"storage/pack", "storage/plain",
	}},
	"fabric/hub/collect": {pure: true, imports: []string{
		"fabric", "fabric/kv", "fabric/namespace", "storage",
	}},
	"fabric/hub/consensus":       {imports: []string{"fabric", "fabric/kv", "storage/disk"}},
	"fabric/hub/consensus/model": {imports: []string{"fabric"}},
	"fabric/hub/export": {imports: []string{
		"fabric", "fabric/fsutil", "fabric/kv", "fabric/namespace", "storage", "storage/chunk", "storage/manifest", "storage/plain",
	}},
	"fabric/hub/hubnode": {imports: []string{
		"cache", "fabric", "fabric/access/...", "fabric/admin", "fabric/config", "fabric/fsutil", "fabric/host", "fabric/host/diskcache",
		"fabric/hub/...", "fabric/identity", "fabric/kv", "fabric/namespace", "fabric/rights", "fabric/spoke", "fabric/startlist",
		"fabric/survey", "fabric/system", "fabric/wire", "fabric/wire/congestion", "storage", "storage/backup", "storage/chunk",
		"storage/crypt", "storage/disk", "storage/manifest", "storage/pack", "storage/plain",
	}, testImports: []string{
		"cache/journal", "cmd/spokefs/machine", "cmd/spokefs/monitor/health", "fabric/spoke/spokenode", "storage/folder",
	}},
	"fabric/hub/hubnode/internal/accesses": {imports: []string{
		"fabric", "fabric/access/accesslog", "fabric/admin", "fabric/hub/hubnode/internal/...", "fabric/kv", "fabric/namespace",
		"fabric/system",
	}},
	"fabric/hub/hubnode/internal/accounts": {imports: []string{
		"fabric", "fabric/access/login", "fabric/access/password", "fabric/admin", "fabric/hub/hubnode/internal/...", "fabric/kv",
		"fabric/system", "storage/backup",
	}},
	"fabric/hub/hubnode/internal/adminop": {imports: []string{
		"fabric", "fabric/admin", "fabric/config", "fabric/hub/hubnode/internal/serving", "fabric/hub/hubnode/internal/systemgroup",
		"fabric/kv", "fabric/system",
	}},
	"fabric/hub/hubnode/internal/admission": {imports: []string{
		"fabric", "fabric/admin", "fabric/hub/hubnode/internal/...", "fabric/identity", "fabric/system", "storage/backup",
	}},
	"fabric/hub/hubnode/internal/allotment": {imports: []string{
		"fabric", "fabric/hub/hubnode/internal/raftgroup", "fabric/hub/hubnode/internal/serving",
		"fabric/hub/hubnode/internal/systemgroup", "fabric/kv", "fabric/namespace", "fabric/system",
	}},
	"fabric/hub/hubnode/internal/backups": {imports: []string{
		"fabric", "fabric/admin", "fabric/config", "fabric/host", "fabric/hub/consensus", "fabric/hub/hubnode/internal/...",
		"fabric/namespace", "storage", "storage/backup", "storage/disk",
	}},
	"fabric/hub/hubnode/internal/datadir": {imports: []string{
		"fabric", "fabric/access/audit", "fabric/config", "fabric/fsutil", "fabric/host", "fabric/hub/hubnode/internal/replica",
		"fabric/hub/state", "fabric/identity", "fabric/kv", "fabric/namespace", "fabric/system", "storage/backup", "storage/disk",
	}},
	"fabric/hub/hubnode/internal/dirsource": {imports: []string{
		"fabric", "fabric/namespace", "internal/stall", "storage",
	}},
	"fabric/hub/hubnode/internal/dirtotals": {imports: []string{"fabric", "fabric/kv", "fabric/namespace"}},
	"fabric/hub/hubnode/internal/diskspace": {imports: []string{"fabric/hub", "storage/disk"}},
	"fabric/hub/hubnode/internal/exports": {imports: []string{
		"fabric", "fabric/admin", "fabric/config", "fabric/fsutil", "fabric/host", "fabric/hub", "fabric/hub/export",
		"fabric/hub/hubnode/internal/...", "fabric/hub/state", "fabric/kv", "fabric/namespace", "fabric/system", "storage",
		"storage/chunk", "storage/disk",
	}},
	"fabric/hub/hubnode/internal/fsck": {imports: []string{
		"fabric", "fabric/admin", "fabric/config", "fabric/host", "fabric/hub", "fabric/hub/hubnode/internal/hubbucket",
		"fabric/hub/hubnode/internal/serving", "fabric/hub/maintenance", "fabric/hub/state", "fabric/namespace", "storage",
		"storage/chunk", "storage/disk", "storage/pack",
	}},
	"fabric/hub/hubnode/internal/hubbucket": {imports: []string{
		"fabric", "fabric/config", "fabric/host", "fabric/hub/hubnode/internal/...", "fabric/namespace", "storage", "storage/backup",
		"storage/chunk", "storage/crypt", "storage/disk", "storage/pack",
	}},
	"fabric/hub/hubnode/internal/imports": {imports: []string{
		"fabric", "fabric/admin", "fabric/config", "fabric/fsutil", "fabric/hub/hubnode/internal/...", "fabric/kv", "fabric/namespace",
		"storage", "storage/plain",
	}},
	"fabric/hub/hubnode/internal/jobs":        {imports: []string{"fabric", "fabric/admin", "storage"}},
	"fabric/hub/hubnode/internal/raftgroup":   {imports: []string{"fabric", "fabric/hub", "fabric/hub/consensus"}},
	"fabric/hub/hubnode/internal/recoverykey": {imports: []string{"fabric/identity", "internal/textfile"}},
	"fabric/hub/hubnode/internal/replica": {imports: []string{
		"fabric", "fabric/hub/consensus", "fabric/hub/state", "fabric/kv", "storage", "storage/backup", "storage/disk",
	}},
	"fabric/hub/hubnode/internal/rescue": {imports: []string{
		"fabric", "fabric/internal/parkname", "fabric/kv", "fabric/namespace", "fabric/wire", "storage", "storage/chunk",
		"storage/manifest",
	}},
	"fabric/hub/hubnode/internal/residency": {imports: []string{
		"fabric", "fabric/admin", "fabric/hub", "fabric/hub/hubnode/internal/...", "fabric/kv", "fabric/namespace", "fabric/system",
		"fabric/wire",
	}},
	"fabric/hub/hubnode/internal/restore": {imports: []string{
		"fabric", "fabric/access/audit", "fabric/admin", "fabric/config", "fabric/fsutil", "fabric/host",
		"fabric/hub/hubnode/internal/...", "fabric/hub/state", "fabric/identity", "fabric/kv", "fabric/namespace", "fabric/system",
		"storage", "storage/backup", "storage/disk", "storage/pack",
	}},
	"fabric/hub/hubnode/internal/serving": {imports: []string{
		"fabric", "fabric/admin", "fabric/fsutil", "fabric/hub", "fabric/hub/hubnode/internal/...", "fabric/hub/maintenance",
		"fabric/namespace", "fabric/system", "fabric/wire", "storage/disk", "storage/pack",
	}},
	"fabric/hub/hubnode/internal/settings": {imports: []string{
		"fabric", "fabric/admin", "fabric/fsutil", "fabric/hub/hubnode/internal/...", "fabric/kv", "fabric/namespace", "fabric/system",
		"storage", "storage/chunk",
	}},
	"fabric/hub/hubnode/internal/shipping": {imports: []string{
		"fabric", "fabric/access/accesslog", "fabric/admin", "fabric/config", "fabric/host", "fabric/hub", "fabric/hub/consensus",
		"fabric/hub/hubnode/internal/...", "fabric/hub/maintenance", "fabric/identity", "fabric/namespace", "fabric/system",
		"fabric/wire", "storage", "storage/backup", "storage/disk", "storage/pack",
	}},
	"fabric/hub/hubnode/internal/standby": {imports: []string{
		"fabric", "fabric/access/audit", "fabric/admin", "fabric/config", "fabric/host", "fabric/hub/hubnode/internal/...",
		"fabric/hub/maintenance", "fabric/hub/state", "fabric/identity", "fabric/namespace", "fabric/system", "storage", "storage/crypt",
		"storage/disk", "storage/pack",
	}},
	"fabric/hub/hubnode/internal/systemgroup": {imports: []string{
		"fabric", "fabric/config", "fabric/host", "fabric/hub", "fabric/hub/hubnode/internal/raftgroup", "fabric/kv", "fabric/namespace",
		"fabric/system",
	}},
	"fabric/hub/hubnode/internal/trees": {imports: []string{
		"fabric", "fabric/admin", "fabric/fsutil", "fabric/hub/hubnode/internal/...", "fabric/internal/parkname", "fabric/kv",
		"fabric/namespace", "fabric/system", "storage",
	}},
	"fabric/hub/hubnode/internal/upgrade": {imports: []string{
		"fabric", "fabric/host", "fabric/hub/hubnode/internal/...", "fabric/system", "storage/disk",
	}},
	"fabric/hub/hubnode/internal/upkeep": {imports: []string{
		"fabric", "fabric/admin", "fabric/hub/collect", "fabric/hub/hubnode/internal/...", "fabric/hub/maintenance", "fabric/kv",
		"fabric/namespace", "fabric/system", "storage", "storage/crypt",
	}},
	"fabric/hub/internal/group": {imports: []string{
		"fabric", "fabric/kv", "fabric/namespace", "storage", "storage/pack",
	}},
	"fabric/hub/internal/starts": {pure: true, imports: []string{
		"fabric", "fabric/kv", "fabric/namespace", "fabric/startlist",
	}},
	"fabric/hub/internal/surveys": {imports: []string{
		"fabric", "fabric/kv", "fabric/namespace", "fabric/survey",
	}},
	"fabric/hub/logtest": {imports: []string{"fabric", "fabric/hub"}},
	"fabric/hub/maintenance": {imports: []string{
		"fabric", "fabric/hub/collect", "fabric/hub/internal/group", "fabric/kv", "fabric/namespace", "storage", "storage/chunk",
		"storage/manifest", "storage/pack",
	}},
	"fabric/hub/state": {imports: []string{
		"fabric", "fabric/kv", "fabric/namespace", "fabric/system", "storage", "storage/disk",
	}},

	// The spoke; spoke.go has its parts
	"fabric/spoke": {imports: []string{
		"cache", "cache/journal", "fabric", "fabric/internal/parkname", "fabric/namespace", "fabric/rights", "fabric/spoke/internal/...",
		"fabric/startlist", "fabric/survey", "prefetch", "prefetch/engine", "storage", "storage/chunk", "storage/manifest",
	}, testImports: []string{"fabric/fsutil"}},
	"fabric/spoke/hints/ownjobs": {imports: []string{
		"fabric", "fabric/spoke/hints/plan", "fabric/spoke/hints/treewalk", "prefetch",
	}},
	"fabric/spoke/hints/plan": {imports: []string{
		"fabric", "fabric/caller", "fabric/spoke/hints/treewalk", "internal/randperm",
	}},
	"fabric/spoke/hints/planfs":   {imports: []string{"fabric", "fabric/spoke/hints/plan"}},
	"fabric/spoke/hints/treewalk": {imports: []string{"fabric"}},
	"fabric/spoke/hints/warmup": {imports: []string{
		"cache", "fabric", "fabric/admin", "fabric/spoke/hints/treewalk", "fabric/survey", "storage",
	}, testImports: []string{"fabric/fsutil", "fabric/spoke"}},
	"fabric/spoke/site/nfspeers": {imports: []string{"fabric/spoke/site/sitecache", "internal/socket"}},
	"fabric/spoke/site/sitecache": {imports: []string{
		"cache", "internal/tlsbatch", "storage", "storage/manifest",
	}, testImports: []string{"fabric/identity"}},
	"fabric/spoke/spokenode": {imports: []string{
		"cache/...", "fabric", "fabric/access/accesslog", "fabric/admin", "fabric/config", "fabric/fsutil", "fabric/host",
		"fabric/host/diskcache", "fabric/identity", "fabric/namespace", "fabric/rights", "fabric/spoke", "fabric/spoke/site/sitecache",
		"fabric/spoke/spokenode/internal/mirror", "fabric/system", "fabric/wire", "fabric/wire/congestion", "storage", "storage/chunk",
		"storage/crypt", "storage/disk", "storage/pack",
	}, testImports: []string{"cmd/spokefs/machine"}},
	"fabric/spoke/spokenode/internal/mirror": {imports: []string{"cache/journal", "fabric", "storage/disk"}},

	// Front ends
	"protocols/csi/...": {imports: []string{
		"fabric", "fabric/admin", "fabric/api", "fabric/config", "fabric/system", "prefetch", "protocols/csi/...",
		"protocols/fuse/mounts",
	}},
	"protocols/fronttest": {imports: all},
	"protocols/ftp": {imports: []string{
		"fabric", "fabric/access/login", "protocols/internal/...",
	}},
	"protocols/fuse": {imports: []string{
		"fabric", "fabric/caller", "prefetch/streaming", "protocols/fuse/internal/...", "protocols/internal/...",
	}},
	"protocols/fuse/internal/...": {imports: []string{"cache/plaincopy"}},
	"protocols/fuse/mountkeeper":  {},
	"protocols/fuse/mounts":       {imports: []string{"fabric/config"}},
	"protocols/internal/...": {imports: []string{
		"fabric", "fabric/access/login", "fabric/fsutil", "protocols/internal/...",
	}},
	"protocols/nfs/...": {imports: []string{
		"fabric", "fabric/access/squash", "internal/socket", "protocols/internal/...", "protocols/nfs/...",
	}, testImports: []string{"fabric/spoke"}},
	"protocols/nfs/internal/state4": {pure: true, imports: []string{"fabric"}},
	"protocols/s3/...": {imports: []string{
		"fabric", "fabric/access/squash", "fabric/spoke/hints/plan", "internal/keylimit", "internal/tlsfiles", "protocols/internal/...",
		"protocols/s3/...",
	}, testImports: []string{"fabric/spoke"}},
	"protocols/sftp": {imports: []string{
		"fabric", "fabric/access/login", "protocols/internal/...",
	}},
	"protocols/smb/...": {imports: []string{
		"fabric", "fabric/access/login", "fabric/caller", "protocols/smb/...",
	}},
	"protocols/web/...": {imports: []string{
		"fabric", "fabric/access/login", "protocols/internal/...", "protocols/web/...",
	}},

	// The program
	"deploy/python":           {},
	"cmd/spokefs":             {imports: shipped},
	"cmd/spokefs/bench/child": {},
	"cmd/spokefs/bench/demo": {imports: []string{
		"cmd/spokefs/bench/nfsclient", "cmd/spokefs/bench/testbed", "fabric/admin", "protocols/fuse",
	}},
	"cmd/spokefs/bench/nfsclient": {},
	"cmd/spokefs/bench/testbed": {imports: []string{
		"cmd/spokefs/bench/child", "fabric/admin", "fabric/system",
	}},
	"cmd/spokefs/bench/trainbench": {imports: []string{
		"cmd/spokefs/bench/nfsclient", "cmd/spokefs/bench/testbed", "fabric/admin", "fabric/spoke/hints/plan",
		"fabric/spoke/hints/planfs", "internal/randperm",
	}},
	"cmd/spokefs/control/console": {},
	"cmd/spokefs/control/gateway": {imports: []string{
		"cmd/spokefs/control/console", "fabric", "fabric/access/audit", "fabric/admin", "fabric/hub/hubnode", "fabric/namespace",
		"fabric/system", "internal/keylimit",
	}},
	"cmd/spokefs/control/hubtest": {imports: []string{
		"cmd/spokefs/machine", "fabric/admin", "fabric/config", "fabric/hub/hubnode", "fabric/system",
	}},
	"cmd/spokefs/control/ops": {imports: []string{
		"cmd/spokefs/control/gateway", "cmd/spokefs/control/rest", "fabric", "fabric/access/audit", "fabric/admin", "fabric/api",
		"fabric/namespace", "fabric/system", "prefetch", "storage", "storage/backup",
	}, testImports: []string{"fabric/config"}},
	"cmd/spokefs/control/ops/generate": {imports: []string{"cmd/spokefs/control/portalopts"}},
	"cmd/spokefs/control/portalopts":   {},
	"cmd/spokefs/control/rest": {imports: []string{
		"cmd/spokefs/control/console", "cmd/spokefs/control/gateway", "fabric", "fabric/admin", "fabric/api", "fabric/config",
		"fabric/hub/hubnode", "fabric/system", "internal/tlsfiles", "protocols/web/...",
	}, testImports: []string{"fabric/access/audit"}},
	"cmd/spokefs/control/usage":       {imports: []string{"fabric/admin", "storage/disk"}},
	"cmd/spokefs/internal/completion": {},
	"cmd/spokefs/internal/doctor": {imports: []string{
		"cmd/spokefs/machine", "fabric/admin", "fabric/config", "fabric/feature", "fabric/host", "fabric/host/diskcache",
		"fabric/hub/hubnode", "fabric/identity", "fabric/wire", "fabric/wire/congestion", "protocols/fuse", "protocols/fuse/mounts",
		"storage", "storage/disk", "storage/pack",
	}, testImports: []string{"storage/folder"}},
	"cmd/spokefs/internal/kube": {imports: []string{
		"cmd/spokefs/setup", "fabric", "fabric/admin", "fabric/api", "fabric/config", "fabric/identity", "fabric/system",
		"internal/textfile",
	}},
	"cmd/spokefs/internal/manpage":  {},
	"cmd/spokefs/internal/progress": {},
	"cmd/spokefs/internal/slurm": {imports: []string{
		"fabric", "fabric/admin", "fabric/config", "fabric/spoke/hints/treewalk", "protocols/fuse/mounts",
	}},
	"cmd/spokefs/internal/support": {imports: []string{
		"cmd/spokefs/internal/doctor", "fabric/admin", "fabric/config", "fabric/host", "internal/textfile", "protocols/fuse/mounts",
	}},
	"cmd/spokefs/internal/treecopy": {imports: []string{"fabric", "fabric/admin"}},
	"cmd/spokefs/machine": {imports: []string{
		"cmd/spokefs/machine/internal/awskms", "cmd/spokefs/machine/internal/bootclock", "cmd/spokefs/machine/internal/proxydial",
		"fabric", "fabric/config", "fabric/host", "protocols/fuse", "storage/...",
	}},
	"cmd/spokefs/machine/internal/awskms":    {imports: []string{"storage", "storage/crypt"}},
	"cmd/spokefs/machine/internal/bootclock": {},
	"cmd/spokefs/machine/internal/proxydial": {},
	"cmd/spokefs/monitor/health": {imports: []string{
		"fabric/admin",
	}, testImports: []string{"fabric", "fabric/system"}},
	"cmd/spokefs/monitor/metrics":          {imports: []string{"cmd/spokefs/monitor/health", "fabric/admin"}},
	"cmd/spokefs/monitor/tracing":          {imports: []string{"fabric/observe"}},
	"cmd/spokefs/node":                     {imports: shipped},
	"cmd/spokefs/node/internal/reload":     {imports: []string{"fabric/config"}},
	"cmd/spokefs/node/internal/serverkeys": {imports: []string{"storage/disk"}},
	"cmd/spokefs/setup": {imports: []string{
		"fabric", "fabric/admin", "fabric/api", "fabric/config", "fabric/host", "fabric/host/diskcache", "fabric/hub/hubnode",
		"fabric/identity", "fabric/spoke/spokenode", "fabric/system", "fabric/wire", "storage", "storage/crypt", "storage/pack",
	}},

	// End-to-end tests
	"e2e/...":        {imports: all},
	"e2e/examplehub": {imports: all},
}

// hooks may be imported by any package that imports something of ours and is not a pure core.
var hooks = []string{
	"cache/plaincopy", "fabric/budget", "fabric/caller", "fabric/observe", "internal/atomicfile", "internal/bufpool",
	"internal/crash", "internal/hedge", "internal/inflight", "internal/invariant", "internal/lent", "internal/longlock",
	"internal/mountinfo", "internal/notice", "internal/partial", "internal/percore", "internal/plural", "internal/recent",
	"internal/retry", "internal/stack", "internal/stall", "internal/throttle", "internal/waits", "storage/transfer",
	"storage/transfer/bottleneck", "storage/transfer/delta", "storage/transfer/direct", "storage/transfer/slicing",
	"storage/transfer/wanlimit",
}

// testOnly may be imported by any test, and by nothing else outside e2e.
var testOnly = []string{
	"cmd/spokefs/control/hubtest", "e2e/...", "e2e/examplehub", "fabric/fstest", "fabric/hub/consensus/model", "fabric/hub/logtest",
	"fabric/kv", "fabric/memfs", "fabric/spoke/internal/parttest", "internal/golden", "internal/testenv", "protocols/fronttest",
	"storage/chunk", "storage/disk", "storage/mem", "storage/storagetest",
}

// importers says which packages may import a library; the key is a prefix of its import paths.
var importers = map[string][]string{
	"github.com/cockroachdb/pebble/v2/vfs": {"storage/disk"},
	"github.com/cockroachdb/pebble/v2":     {"fabric/hub/state", "cache", "storage/disk"},
	"github.com/hashicorp/memberlist":      {"fabric/spoke/site/sitecache"},
	"github.com/hashicorp/raft":            {"fabric/hub/consensus"},
	"github.com/aws/": {
		"storage/s3", "cmd/spokefs/setup", "cmd/spokefs/machine/internal/awskms",
		"protocols/s3/...", "cmd/spokefs/bench/trainbench", "cmd/spokefs/bench/demo", "e2e/...",
	},
	"github.com/versity/":                     {"protocols/s3/..."},
	"github.com/hanwen/go-fuse":               {"protocols/fuse", "e2e/..."},
	"github.com/Azure/":                       {"storage/azure", "e2e/..."},
	"github.com/pkg/sftp":                     {"protocols/sftp", "e2e/..."},
	"github.com/fclairamb/":                   {"protocols/ftp"},
	"github.com/prometheus/":                  {"cmd/spokefs/monitor/metrics", "e2e/..."},
	"go.opentelemetry.io/":                    {"fabric/observe", "cmd/spokefs/monitor/tracing", "e2e/..."},
	"github.com/buildbarn/go-xdr":             {"protocols/nfs/...", "e2e/..."},
	"google.golang.org/grpc":                  {"fabric/wire", "fabric/admin", "proto/...", "protocols/csi/...", "e2e/..."},
	"github.com/container-storage-interface/": {"protocols/csi/...", "e2e/..."},
}
