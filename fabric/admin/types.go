package admin

import (
	"context"
	"io"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/system"
)

// Status is the observed state of one node, as `spokefs status` shows it.
type Status struct {
	Node       string        `json:"node"`
	Machine    string        `json:"machine,omitempty"` // its host name
	Role       string        `json:"role"`              // "hub", "spoke", "hub+spoke" or "standby"
	Version    string        `json:"version"`
	PID        int           `json:"pid"`
	Up         time.Duration `json:"up_ns"`
	Namespaces []Namespace   `json:"namespaces"`
	Portals    []string      `json:"portals"`
	Endpoints  []Endpoint    `json:"endpoints"`
	Wan        Wan           `json:"wan"`
	Cache      Cache         `json:"cache"`
	Bucket     Requests      `json:"bucket"` // hub

	// Problems describes what needs an operator's attention: a hub node that is down, a missing leader, or a spoke
	// that cannot reach its hub.
	Problems []string `json:"problems,omitempty"`
	Members  []Member `json:"members,omitempty"` // at a hub with several nodes

	HubCache   *Cache        `json:"hub_cache,omitempty"` // the hub node's cache of the bucket
	CacheDisks []CacheDisk   `json:"cache_disks,omitempty"`
	SiteCache  *SiteCache    `json:"site_cache,omitempty"` // at a spoke with [spoke.peer]
	Hubs       []AttachedHub `json:"hubs,omitempty"`       // beside the node's own
	Tenants    []TenantShare `json:"tenants,omitempty"`
	// NFSRelief is set at a node that serves NFS and has peers, while it is drained or a lease has lapsed.
	NFSRelief *NFSRelief `json:"nfs_relief,omitempty"`

	Expires time.Time       `json:"expires"`           // of a spoke's certificate, or of a hub's certificate authority
	Renewal string          `json:"renewal,omitempty"` // spoke: why the last certificate renewal failed
	Speaks  fabric.Versions `json:"speaks"`
	Level   uint32          `json:"level"` // the cluster version
	// Raise is nil at the hub's newest cluster version.
	Raise *system.PendingRaise `json:"raise,omitempty"`

	// Findings says what is wrong at this node and what to do. It includes all of Problems.
	Findings       []Finding      `json:"findings"`
	Time           time.Time      `json:"time,omitzero"`             // by the node's clock
	RefreshError   string         `json:"refresh_error,omitempty"`   // why namespaces, portals and keys cannot be updated
	ReloadError    string         `json:"reload_error,omitempty"`    // why the last reload of the config file failed
	SMBProblems    []string       `json:"smb_problems,omitempty"`    // what keeps Samba from serving all users and portals
	RefusingMounts []string       `json:"refusing_mounts,omitempty"` // describes each mount that refuses access or is missing
	PurgeProblems  []string       `json:"purge_problems,omitempty"`  // what keeps the node from purging barred namespaces
	DiskProblem    string         `json:"disk_problem,omitempty"`    // hub: the metadata's disk is low on space
	SecretProblems []string       `json:"secret_problems,omitempty"` // hub: an unsaved recovery key, and secrets that were lost with one
	JournalLimit   int64          `json:"journal_limit,omitempty"`
	Link           *Link          `json:"link,omitempty"`    // spoke
	Groups         []Group        `json:"groups,omitempty"`  // hub
	Backup         *BackupStatus  `json:"backup,omitempty"`  // hub
	Standby        *StandbyStatus `json:"standby,omitempty"` // standby, and a hub that has one

	Waiting        []Waiting       `json:"waiting,omitempty"`
	BackgroundJobs []BackgroundJob `json:"background_jobs,omitempty"` // hub
}

// Namespace is one namespace as the node sees it. Fields marked "hub" are zero at a spoke.
type Namespace struct {
	Name     string       `json:"name"`
	ID       uint64       `json:"id"`
	Leading  bool         `json:"leading,omitempty"`
	Leader   string       `json:"leader,omitempty"` // hub: the node that leads it, by name
	Voters   int          `json:"voters,omitempty"` // hub: nodes that vote in its group
	Term     fabric.Term  `json:"term,omitempty"`
	Applied  uint64       `json:"applied,omitempty"`
	Sessions []string     `json:"sessions,omitempty"` // hub: node names
	State    string       `json:"state,omitempty"`    // spoke: live, jeopardy, lapsed, reborn
	Dirty    int          `json:"dirty,omitempty"`    // spoke: files not yet published
	Bytes    int64        `json:"dirty_bytes,omitempty"`
	Parked   int          `json:"parked,omitempty"`
	Scrubbed int64        `json:"scrubbed,omitempty"`  // hub: bytes of packs verified since it started
	BadPacks int64        `json:"bad_packs,omitempty"` // hub: verified packs that were missing or damaged
	Lost     int64        `json:"lost,omitempty"`      // hub: blobs in use that are not healed yet
	Usage    fabric.Usage `json:"usage"`

	Lapsed      time.Duration `json:"lapsed_ns,omitempty"`    // spoke: how long ago the lease lapsed
	Steps       int           `json:"steps,omitempty"`        // spoke: deferred operations not yet published
	Journal     string        `json:"journal,omitempty"`      // spoke: "single-copy" or "two-copy" if a portal has durable=spoke
	CopyAt      string        `json:"copy_at,omitempty"`      // spoke: the node with the journal's second copy
	CopyMissing bool          `json:"copy_missing,omitempty"` // spoke: copy_journal asks for a second copy, and there is none

	// JournalError says why the disk of a spoke's journal has refused the last write.
	JournalError string `json:"journal_error,omitempty"`
	// StoppedJobs run at a spoke, and their changes fail because of a loss.
	StoppedJobs []StoppedJob `json:"stopped_jobs,omitempty"`
	// ExpiredNodes have let their lease at this hub node run out within the last hour, and have not come back.
	ExpiredNodes []string `json:"expired_nodes,omitempty"`

	SingleCopy int    `json:"single_copy,omitempty"` // spoke: inodes whose durability rests on that journal now
	Held       []Held `json:"held,omitempty"`        // hub

	// GrantWithdrawn is set at a spoke that still has the namespace open, although the hub no longer grants it.
	GrantWithdrawn bool `json:"grant_withdrawn,omitempty"`

	// Unconfirmed is set at a hub after a restore or rollback, until 'hub confirm'. No pack is deleted meanwhile.
	Unconfirmed bool `json:"unconfirmed,omitempty"`

	Added map[string]int64 `json:"added,omitempty"` // hub: bytes, by spoke whose grant limits them

	Spoke *SpokeCounts `json:"spoke,omitempty"`
	Hub   *HubCounts   `json:"hub,omitempty"` // hub
}

// StoppedJob is a process group whose changes through a portal fail.
type StoppedJob struct {
	Group  uint32 `json:"process_group"` // as the spoke's PID namespace numbers it
	UID    uint32 `json:"uid"`
	Portal string `json:"portal"`
	// Shares means that another job has lost a change of the same save. This one has lost nothing itself.
	Shares bool `json:"shares,omitempty"`
	// SilentNode means that nothing is known to be lost. But a silent node may have files of the same save, so this job cannot
	// remove or replace older ones.
	SilentNode bool `json:"silent_node,omitempty"`
}

// Endpoint is where a protocol is served.
type Endpoint struct {
	Protocol string `json:"protocol"`
	Address  string `json:"address"`
	Note     string `json:"note,omitempty"`
}

// Wan counts bytes between a spoke and its hub since the node started.
type Wan struct {
	Sent     int64 `json:"sent"`     // bytes on the wire, TLS included
	Received int64 `json:"received"` // bytes on the wire, TLS included
	Asked    int64 `json:"asked"`    // bytes clients read
	Raw      int64 `json:"raw"`      // bytes of chunks fetched, uncompressed
	Stored   int64 `json:"stored"`   // bytes of chunks fetched, as shipped
}

// Cache counts what the chunk cache did.
type Cache struct {
	Bytes     int64 `json:"bytes"`
	Limit     int64 `json:"limit"`
	Hits      int64 `json:"hits"`
	Misses    int64 `json:"misses"`
	Corrupt   int64 `json:"corrupt"`
	Evictions int64 `json:"evictions"`
}

// CacheDisk is one directory of a node's caches.
type CacheDisk struct {
	Dir   string `json:"dir"`
	Bytes int64  `json:"bytes"`
	Error string `json:"error,omitempty"` // why it is out of use
}

// Member is a node of the hub.
type Member struct {
	Name    string   `json:"name"`
	Addr    string   `json:"addr"`    // where spokes reach it
	Cluster string   `json:"cluster"` // where the hub's other nodes do
	Leads   []string `json:"leads"`   // groups, as far as the node that answers knows

	State    string    `json:"state"`              // as the node that answers sees it
	LastSeen time.Time `json:"last_seen,omitzero"` // zero for the node that answers
	Error    string    `json:"error,omitempty"`    // why it is down

	Join *JoinProgress `json:"join,omitempty"` // until it votes in every group
}

// JoinProgress is how far a new hub node has come in the groups in which it does not vote yet.
type JoinProgress struct {
	Groups  int           `json:"groups"`
	Copied  int64         `json:"copied"` // bytes of their state
	Size    int64         `json:"size"`
	Behind  uint64        `json:"behind"`     // entries of their logs
	Stalled time.Duration `json:"stalled_ns"` // since it last got further
}

// The states of a Member.
const (
	MemberUp      = "up"
	MemberJoining = "joining" // reachable, but not yet a voter in every group
	MemberUnknown = "unknown" // not probed yet, or failing for only a few seconds
	MemberDown    = "down"
)

// Join is a request for a join token.
type Join struct {
	Spoke  string         `json:"spoke"`
	Grants []system.Grant `json:"grants"`
	TTL    time.Duration  `json:"ttl_ns"` // at most an hour for a single use
	Uses   int            `json:"uses"`
}

// Mount is a portal on a directory.
type Mount struct {
	Portal string `json:"portal"`
	Dir    string `json:"dir"`
	// NoOpen, ReadOnly, Stream and Passthrough, in bytes, are the keys of [[spoke.fuse]] with these names.
	NoOpen      bool  `json:"no_open,omitempty"`
	Passthrough int64 `json:"passthrough,omitempty"`
	ReadOnly    bool  `json:"read_only,omitempty"`
	Stream      bool  `json:"stream,omitempty"`
}

// Fsck says what to check.
type Fsck struct {
	Namespace string `json:"namespace"` // empty: all
	Repair    bool   `json:"repair"`    // at the node that leads it
}

// Problem is one finding of fsck.
type Problem struct {
	Namespace string     `json:"namespace"`
	Ino       fabric.Ino `json:"ino"`
	What      string     `json:"what"`
	Repaired  string     `json:"repaired,omitempty"` // what was done about it
}

// Node is the admin API of a node. It is safe for concurrent use, and its errors carry a fabric.Code.
type Node interface {
	Snapshots
	Quotas
	Importer
	Backups
	Status(ctx context.Context) (Status, error)
	// CreateNamespace creates an empty namespace, which is served when the call returns.
	CreateNamespace(ctx context.Context, name string) error
	Portals(ctx context.Context) ([]system.Portal, error)
	SetPortal(ctx context.Context, p system.Portal) error
	RemovePortal(ctx context.Context, name string) error
	// Token creates a join token for a spoke, and adds the given grants to it. Without grants the spoke must already
	// exist. An existing grant keeps its limits and protocols. A revoked spoke is readmitted with only the given
	// grants.
	Token(ctx context.Context, j Join) (token string, err error)
	Spokes(ctx context.Context) ([]system.Spoke, error)
	// SetGrant replaces or withdraws one grant of a spoke. It creates the spoke if necessary.
	SetGrant(ctx context.Context, g Grant) error
	Revoke(ctx context.Context, spoke string) error
	// SetKey creates or replaces an S3 key; RemoveKey removes it.
	SetKey(ctx context.Context, k system.Key) error
	RemoveKey(ctx context.Context, access string) error
	Keys(ctx context.Context) ([]system.Key, error)
	// Members lists the hub's nodes. A hub of one node may list none.
	Members(ctx context.Context) ([]Member, error)
	// HubToken creates a token with which one more node can join the hub.
	HubToken(ctx context.Context, ttl time.Duration) (token string, err error)
	// RemoveMember removes a node, which may be dead. The last node cannot be removed.
	RemoveMember(ctx context.Context, name string) error
	// Raise sets the cluster version to the highest that this node supports. An Unsupported error names a node that
	// does not support it.
	Raise(ctx context.Context) error
	// Outcome looks up the result of an operation that failed with an unknown outcome.
	Outcome(ctx context.Context, id fabric.OpID) (namespace.Outcome, error)
	// AcceptLoss lets all sites use held files as they were last published; NotExist if l names none.
	AcceptLoss(ctx context.Context, l Loss) (released []Held, err error)
	// Fsck returns the repairs that it made and the problems that remain.
	Fsck(ctx context.Context, f Fsck) ([]Problem, error)
	Collector
	Encryption
	Scrubber
	// Mount mounts a portal on a directory of this machine, creating the directory if necessary. The mount lasts until
	// Unmount, or until the node stops.
	Mount(ctx context.Context, m Mount) error
	Unmount(ctx context.Context, dir string) error
	// List, Read, Write and MakeDir access a portal's files as root.
	List(ctx context.Context, portal, path string) ([]File, error)
	// ListPage returns at most limit entries in the order of their names, from the given name on.
	ListPage(ctx context.Context, portal, path, from string, limit int) ([]File, error)
	Read(ctx context.Context, portal, path string, w io.Writer) error
	Write(ctx context.Context, portal, path string, r io.Reader) error
	MakeDir(ctx context.Context, portal, path string) error
}
