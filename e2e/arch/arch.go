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
	"fabric":             {},
	"fabric/kv":          {},
	"storage":            {},
	"storage/disk":       {},
	"internal/bufpool":   {},
	"internal/invariant": {pure: true},
	"proto/...":          {},
	"prefetch":           {imports: []string{"fabric"}},

	// Cores
	"storage/chunk":            {imports: []string{"storage"}},
	"cache/evict":              {imports: []string{"storage"}, pure: true},
	"fabric/manifest":          {imports: []string{"storage", "storage/chunk"}},
	"fabric/rights":            {imports: []string{"fabric", "internal/invariant"}, pure: true},
	"fabric/namespace":         {imports: []string{"fabric", "fabric/kv", "storage", "internal/invariant"}, pure: true},
	"fabric/collect":           {imports: []string{"fabric", "fabric/kv", "fabric/namespace", "storage"}, pure: true},
	"fabric/system":            {imports: []string{"fabric", "fabric/kv", "fabric/namespace", "storage"}, pure: true},
	"prefetch/internal/format": {imports: []string{"prefetch"}},
	"prefetch/internal/...":    {imports: []string{"fabric", "prefetch", "prefetch/internal/...", "internal/randperm"}, pure: true},
	"prefetch/stream":          {imports: []string{"fabric", "prefetch"}, pure: true},
	"prefetch/listing":         {imports: []string{"fabric", "prefetch"}, pure: true},
	"prefetch/gate":            {imports: []string{"fabric", "prefetch"}, pure: true},

	// Engines
	"storage/mem":            {imports: []string{"storage", "storage/chunk", "fabric/manifest"}},
	"storage/folder":         {imports: []string{"storage", "storage/disk"}},
	"storage/s3":             {imports: []string{"storage", "internal/textfile"}},
	"storage/pack":           {imports: []string{"storage", "storage/chunk", "fabric/manifest"}},
	"storage/backup":         {imports: []string{"storage", "storage/disk"}},
	"storage/crypt":          {imports: []string{"storage"}},
	"storage/retry":          {imports: []string{"storage"}},
	"storage/limit":          {imports: []string{"storage"}},
	"cache":                  {imports: []string{"storage", "storage/disk", "storage/chunk", "cache/evict"}},
	"prefetch/engine":        {imports: []string{"fabric", "prefetch", "prefetch/internal/..."}},
	"prefetch/replay":        {imports: []string{"fabric", "prefetch", "prefetch/internal/...", "internal/randperm"}},
	"cache/journal":          {imports: []string{"fabric", "storage/disk"}},
	"fabric/config":          {imports: []string{"fabric", "prefetch", "storage", "internal/textfile"}},
	"internal/textfile":      {},
	"internal/password":      {},
	"fabric/identity":        {imports: []string{"fabric", "storage/disk"}},
	"fabric/consensus":       {imports: []string{"fabric", "storage/disk"}},
	"fabric/consensus/model": {imports: []string{"fabric"}},
	"fabric/memfs":           {imports: []string{"fabric"}},
	"fabric/state":           {imports: []string{"fabric", "fabric/kv", "fabric/namespace", "fabric/system", "storage", "storage/disk"}},
	"storage/storagetest":    {imports: []string{"storage", "storage/chunk", "storage/disk", "fabric/manifest"}},
	"fabric/fstest":          {imports: []string{"fabric"}},
	"fabric/hub/logtest":     {imports: []string{"fabric", "fabric/hub"}},
	"protocols/internal/...": {imports: []string{"fabric", "fabric/fsutil", "internal/login", "protocols/internal/..."}},

	// Roles
	"fabric/hub/internal/group": {imports: []string{"fabric", "fabric/kv", "fabric/namespace", "storage", "storage/pack"}},
	"fabric/hub/maintenance":    {imports: []string{"fabric", "fabric/collect", "fabric/hub/internal/group", "fabric/kv", "fabric/manifest", "fabric/namespace", "storage", "storage/chunk", "storage/pack"}},
	"fabric/hub":                {imports: []string{"fabric", "fabric/collect", "fabric/hub/internal/group", "fabric/hub/maintenance", "fabric/kv", "fabric/namespace", "fabric/system", "fabric/rights", "fabric/manifest", "storage", "storage/chunk", "storage/pack"}},
	"fabric/spoke":              {imports: []string{"fabric", "fabric/spoke/internal/...", "fabric/namespace", "fabric/rights", "fabric/manifest", "cache", "cache/journal", "prefetch", "prefetch/engine", "storage", "storage/chunk", "internal/invariant"}},
	"fabric/spoke/internal/...": {imports: []string{"fabric", "fabric/spoke/internal/content", "fabric/namespace", "fabric/manifest", "cache", "cache/journal", "prefetch", "prefetch/engine", "storage", "storage/chunk"}},
	"fabric/wire":               {imports: []string{"fabric", "fabric/namespace", "fabric/system", "fabric/rights", "fabric/identity", "storage", "proto/..."}},
	"fabric/admin":              {imports: []string{"fabric", "prefetch", "fabric/namespace", "fabric/system", "fabric/rights", "fabric/identity", "storage", "proto/..."}},

	// Nodes: the control plane, without front ends
	"fabric/fsutil":            {imports: []string{"fabric"}, testImports: []string{"fabric/namespace", "fabric/spoke"}},
	"fabric/host":              {imports: []string{"fabric", "fabric/config", "storage", "storage/crypt", "storage/disk"}},
	"internal/diskcache":       {imports: []string{"cache", "fabric/admin", "fabric/config", "fabric/host", "storage/disk"}},
	"internal/sitecache":       {imports: []string{"cache", "fabric/manifest", "storage"}, testImports: []string{"fabric/identity"}},
	"internal/mirror":          {imports: []string{"cache/journal", "fabric", "storage/disk"}},
	"internal/awskms":          {imports: []string{"storage", "storage/crypt"}},
	"internal/objectstore/...": {imports: []string{"storage", "internal/objectstore", "internal/textfile"}},
	"internal/proxydial":       {},
	"internal/bootclock":       {},
	"internal/machine":         {imports: []string{"internal/awskms", "internal/bootclock", "internal/objectstore/...", "internal/proxydial", "fabric", "fabric/config", "fabric/host", "protocols/fuse", "storage/..."}},
	"fabric/spokenode": {imports: []string{"cache/...", "fabric", "fabric/admin", "fabric/config", "fabric/host", "fabric/identity",
		"fabric/namespace", "fabric/rights", "fabric/spoke", "fabric/system", "fabric/wire", "internal/accesslog", "internal/diskcache", "internal/mirror", "internal/sitecache",
		"storage", "storage/chunk", "storage/disk"},
		testImports: []string{"internal/machine"}},
	"fabric/hubnode": {imports: []string{"cache", "fabric/...", "internal/accesslog", "internal/audit", "internal/dirtotals", "internal/diskcache", "internal/login", "internal/password",
		"storage", "storage/backup", "storage/chunk", "storage/crypt", "storage/disk", "storage/pack"},
		testImports: []string{"internal/machine", "storage/folder"}},

	// The admin API: roles, the audit log and REST
	"internal/accesslog": {imports: []string{"fabric", "fabric/admin", "storage", "storage/disk"}},
	"internal/dirtotals": {imports: []string{"fabric", "fabric/kv", "fabric/namespace"}},
	"internal/console":   {},
	"internal/keylimit":  {},
	"internal/audit":     {imports: []string{"fabric", "fabric/admin", "internal/keylimit", "storage/disk"}},
	"internal/gateway":   {imports: []string{"fabric", "fabric/admin", "fabric/hubnode", "fabric/namespace", "fabric/system", "internal/audit", "internal/keylimit"}},
	"fabric/api":         {imports: []string{"fabric", "fabric/admin", "fabric/system", "prefetch"}},
	"internal/rest": {imports: []string{"fabric", "fabric/admin", "fabric/api", "fabric/config", "fabric/hubnode", "fabric/namespace", "fabric/system",
		"internal/console", "internal/gateway", "internal/tlsfiles", "prefetch", "protocols/web/...", "storage", "storage/backup"}},

	// Front ends
	"protocols/nfs/...":           {imports: []string{"fabric", "protocols/internal/...", "protocols/nfs/..."}},
	"protocols/fuse":              {imports: []string{"fabric", "protocols/internal/...", "protocols/fuse/internal/..."}},
	"protocols/fuse/internal/...": {},
	"protocols/s3/...":            {imports: []string{"fabric", "protocols/internal/...", "protocols/s3/...", "internal/keylimit", "internal/tlsfiles"}},
	"protocols/sftp":              {imports: []string{"fabric", "protocols/internal/...", "internal/login"}},
	"protocols/ftp":               {imports: []string{"fabric", "protocols/internal/...", "internal/login"}},
	"protocols/web/...":           {imports: []string{"fabric", "protocols/internal/...", "protocols/web/...", "internal/login"}},
	"protocols/smb/...":           {imports: []string{"fabric", "protocols/smb/...", "internal/login"}},
	"internal/login":              {imports: []string{"fabric", "internal/keylimit"}},
	"internal/serverkeys":         {imports: []string{"storage/disk"}},
	"internal/tlsfiles":           {},

	// Monitoring and WAN limits
	"internal/observe":  {imports: []string{"fabric"}},
	"internal/tracing":  {imports: []string{"internal/observe"}},
	"internal/health":   {imports: []string{"fabric/admin"}},
	"internal/metrics":  {imports: []string{"fabric/admin", "internal/health"}},
	"internal/wanlimit": {imports: []string{"fabric", "storage"}},

	// Hints: plans, warm-up and pins
	"internal/treewalk": {imports: []string{"fabric"}},
	"internal/warmup":   {imports: []string{"cache", "fabric", "fabric/admin", "internal/treewalk", "storage"}},
	"internal/plan":     {imports: []string{"fabric", "internal/randperm", "internal/treewalk"}},
	"internal/planfs":   {imports: []string{"fabric", "internal/plan"}},

	// Benchmarks that ship in the binary
	"internal/randperm":   {pure: true},
	"internal/nfsclient":  {},
	"internal/testbed":    {imports: []string{"fabric/admin", "fabric/system"}},
	"internal/demo":       {imports: []string{"fabric/admin", "internal/nfsclient", "internal/testbed", "protocols/fuse"}},
	"internal/trainbench": {imports: []string{"fabric/admin", "internal/nfsclient", "internal/plan", "internal/planfs", "internal/randperm", "internal/testbed"}},

	// Parts of the command line
	"internal/completion": {},
	"internal/manpage":    {},
	"internal/doctor": {imports: []string{"fabric/admin", "fabric/config", "fabric/host", "fabric/hubnode", "fabric/identity", "internal/machine",
		"internal/mounts", "protocols/fuse", "storage", "storage/pack"}, testImports: []string{"storage/folder"}},
	"internal/support":  {imports: []string{"fabric/admin", "fabric/config", "fabric/host", "internal/doctor", "internal/mounts", "internal/textfile"}},
	"internal/progress": {},
	"internal/mounts":   {imports: []string{"fabric/config"}},
	"internal/setup": {imports: []string{"fabric/admin", "fabric/api", "fabric/config", "fabric/host", "fabric/hubnode", "fabric/identity", "fabric/spokenode",
		"fabric/system", "fabric/wire", "storage", "storage/crypt", "storage/pack"}},
	"internal/reload": {imports: []string{"fabric/config"}},

	// Kubernetes and Slurm
	"protocols/csi/...":    {imports: []string{"fabric", "fabric/admin", "fabric/api", "fabric/config", "fabric/system", "prefetch", "internal/mounts", "protocols/csi/..."}},
	"internal/mountkeeper": {},
	"internal/kube": {imports: []string{"fabric", "fabric/admin", "fabric/api", "fabric/config", "fabric/identity", "fabric/system", "internal/setup",
		"internal/textfile"}},
	"internal/slurm": {imports: []string{"fabric", "fabric/admin", "fabric/config", "internal/mounts", "internal/treewalk"}},

	// Commands and end-to-end tests
	"cmd/spokefs/node": {imports: shipped},
	"cmd/spokefs":      {imports: shipped},
	"e2e/...":          {imports: all},
}

// hooks may be imported by any package that imports something of ours and is not a pure core.
var hooks = []string{"internal/bufpool", "internal/observe", "internal/wanlimit"}

// testOnly may be imported by any test, and by nothing else outside e2e.
var testOnly = []string{"fabric/fstest", "fabric/memfs", "storage/chunk", "fabric/hub/logtest", "storage/storagetest", "storage/mem", "storage/disk", "fabric/kv", "fabric/consensus/model", "e2e/..."}

// importers says which packages may import a library; the key is a prefix of its import paths.
var importers = map[string][]string{
	"github.com/cockroachdb/pebble/v2/vfs":    {"storage/disk"},
	"github.com/cockroachdb/pebble/v2":        {"fabric/state", "cache", "storage/disk"},
	"github.com/hashicorp/memberlist":         {"internal/sitecache"},
	"github.com/hashicorp/raft":               {"fabric/consensus"},
	"github.com/aws/":                         {"storage/s3", "internal/awskms", "protocols/s3/...", "internal/trainbench", "internal/demo", "e2e/..."},
	"github.com/versity/":                     {"protocols/s3/..."},
	"github.com/hanwen/go-fuse":               {"protocols/fuse", "e2e/..."},
	"github.com/Azure/":                       {"internal/objectstore/azure", "e2e/..."},
	"github.com/pkg/sftp":                     {"protocols/sftp", "e2e/..."},
	"github.com/fclairamb/":                   {"protocols/ftp"},
	"github.com/prometheus/":                  {"internal/metrics", "e2e/..."},
	"go.opentelemetry.io/":                    {"internal/observe", "internal/tracing", "e2e/..."},
	"github.com/buildbarn/go-xdr":             {"protocols/nfs/..."},
	"google.golang.org/grpc":                  {"fabric/wire", "fabric/admin", "proto/...", "protocols/csi/...", "e2e/..."},
	"github.com/container-storage-interface/": {"protocols/csi/...", "e2e/..."},
}

// planned lists entries whose package is still to come.
var planned = map[string]bool{}
