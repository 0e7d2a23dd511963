package admin

import (
	"context"
	"io"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/system"
)

// Status is what `spokefs status` shows of one node. It is taken at one moment, and says what is
// so, not what should be.
type Status struct {
	Node       string        `json:"node"`
	Role       string        `json:"role"` // "hub", "spoke" or "hub+spoke"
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

	HubCache   *Cache      `json:"hub_cache,omitempty"` // the hub node's cache of the bucket
	CacheDisks []CacheDisk `json:"cache_disks,omitempty"`

	Expires time.Time       `json:"expires"`           // spoke: its certificate; hub: the authority
	Renewal string          `json:"renewal,omitempty"` // spoke: why the last one failed
	Speaks  fabric.Versions `json:"speaks"`
	Level   uint32          `json:"level"` // the version that the hub works at
}

// Namespace is one namespace as the node sees it. Hub fields are zero at a spoke and the other
// way round.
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
	BadPacks int64        `json:"bad_packs,omitempty"` // hub: of them missing or damaged
	Lost     int64        `json:"lost,omitempty"`      // hub: blobs in use that are not healed yet
	Usage    fabric.Usage `json:"usage"`

	Lapsed     time.Duration `json:"lapsed_ns,omitempty"`   // spoke: how long ago the lease lapsed
	Steps      int           `json:"steps,omitempty"`       // spoke: changes of names not yet published
	Journal    string        `json:"journal,omitempty"`     // spoke: "single-copy" if a portal has durable=spoke
	SingleCopy int           `json:"single_copy,omitempty"` // spoke: inodes whose durability rests on that journal now
	Held       []Held        `json:"held,omitempty"`        // hub

	// Unconfirmed is set at a hub after a restore or rollback, until 'hub confirm'. No pack is deleted meanwhile.
	Unconfirmed bool `json:"unconfirmed,omitempty"`

	Added map[string]int64 `json:"added,omitempty"` // hub: bytes, by spoke whose grant limits them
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
}

// The states of a Member.
const (
	MemberUp      = "up"
	MemberJoining = "joining" // reachable, but not yet a voter in every group
	MemberUnknown = "unknown" // not probed yet, or failing for only a few seconds
	MemberDown    = "down"
)

// Join is what is asked for a join token.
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

// Node is what a node offers. All methods may be called at any time; errors carry a Code.
type Node interface {
	Snapshots
	Quotas
	Importer
	Backups
	Status(ctx context.Context) (Status, error)
	// CreateNamespace makes an empty namespace, served when the call returns.
	CreateNamespace(ctx context.Context, name string) error
	Portals(ctx context.Context) ([]system.Portal, error)
	SetPortal(ctx context.Context, p system.Portal) error
	RemovePortal(ctx context.Context, name string) error
	// Token makes a spoke known, with exactly these grants, and a token for it. Without grants the spoke
	// must be known, and stays as it is. A namespace that it has keeps its limits and protocols.
	Token(ctx context.Context, j Join) (token string, err error)
	Spokes(ctx context.Context) ([]system.Spoke, error)
	// SetGrant replaces or withdraws one grant of a spoke, which it makes known if need be.
	SetGrant(ctx context.Context, g Grant) error
	Revoke(ctx context.Context, spoke string) error
	// SetKey creates or replaces an S3 key; RemoveKey removes it.
	SetKey(ctx context.Context, k system.Key) error
	RemoveKey(ctx context.Context, access string) error
	Keys(ctx context.Context) ([]system.Key, error)
	// Members lists the hub's nodes; a hub that has one may list none.
	Members(ctx context.Context) ([]Member, error)
	// HubToken makes a token for one more node of the hub.
	HubToken(ctx context.Context, ttl time.Duration) (token string, err error)
	// RemoveMember takes a node out of the hub; it may be dead. The last one stays.
	RemoveMember(ctx context.Context, name string) error
	// Raise lets the hub work at this node's highest version. Unsupported names a node that does not speak it.
	Raise(ctx context.Context) error
	// Outcome tells what became of a change whose caller was told that this is unknown.
	Outcome(ctx context.Context, id fabric.OpID) (namespace.Outcome, error)
	// AcceptLoss lets all sites use held files as they were last published; NotExist if l names none.
	AcceptLoss(ctx context.Context, l Loss) (released []Held, err error)
	// Fsck gives, per namespace, the repairs that it made and the problems that are left.
	Fsck(ctx context.Context, f Fsck) ([]Problem, error)
	Collector
	Encryption
	Scrubber
	// Mount mounts a portal on a directory of this machine, which is made if it is not there;
	// Unmount takes it away. They end with the node.
	Mount(ctx context.Context, m Mount) error
	Unmount(ctx context.Context, dir string) error
	// List, Read, Write and MakeDir look into a portal as root.
	List(ctx context.Context, portal, path string) ([]File, error)
	Read(ctx context.Context, portal, path string, w io.Writer) error
	Write(ctx context.Context, portal, path string, r io.Reader) error
	MakeDir(ctx context.Context, portal, path string) error
}
