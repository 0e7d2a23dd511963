package spoke

import (
	"cmp"
	"log/slog"
	"time"

	"github.com/spokefs/spokefs/cache"
	"github.com/spokefs/spokefs/cache/journal"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/prefetch/engine"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/chunk"
)

// Config of a Spoke. WithDefaults fills zero fields.
type Config struct {
	// Inodes bounds the inodes whose state is kept; beyond, the least used are released. Default
	// 262,144: about 200 MB.
	Inodes int
	// Entries bounds the names and absences that are known, of all directories together. Default 4 × Inodes.
	Entries int
	// Linger is how long a write waits for more before it is flushed, unless it is synced, closed
	// or recalled; a change of names waits a twentieth of it. Default 1 s.
	Linger time.Duration
	// Quantum is the longest that W is kept for writers here while another site waits; far below the lease.
	// Default 1 s; negative: it is given back at once.
	Quantum time.Duration
	// Flushes bounds the files cut at once. Default 8.
	Flushes int
	// UploadBatch is how many stored bytes are cut before they are uploaded. Default 15.5 MiB: the
	// hub makes an object of them.
	UploadBatch int
	// Bundle is how many stored bytes of files that nobody waits for are uploaded together. Default
	// 15.5 MiB: with head and index just below the hub's packs.
	Bundle int
	// Bundles bounds the bundles not yet stored; more files wait. Default 4.
	Bundles int
	// Quiet is how long a bundle waits for another file, and a twentieth of how long it waits in all.
	// Default 500 ms: 10 s in all, so that writers of 1.6 MB/s fill one.
	Quiet time.Duration
	// ReadAhead is the most that is fetched ahead of a sequential reader, in bytes. Default 256 MiB; the window
	// in use follows the link's bandwidth and delay.
	ReadAhead int64
	// Prefetch bounds the bytes that are being fetched before they are asked for. Default 256 MiB.
	Prefetch int64
	// Ahead, if negative, limits prefetch to read-ahead within the file being read. Other values make no difference.
	Ahead int
	// PrefetchMode applies to portals that name no mode. Off applies to all portals.
	PrefetchMode prefetch.Mode
	// Nodes bounds the manifest nodes kept in memory, in bytes. Default 256 × Inodes: a small file has one of that size.
	Nodes int
	// IdleDeltas is how many changes by others a directory that is not used here is kept through, and one more
	// for each Page of it. Default 8: each costs the writer a round trip to this node.
	IdleDeltas int
	// Page is how many entries are asked for at a time. Default 512.
	Page int
	// FullWait is how long a writer waits on a full journal while no flush progresses. Default 10 s (A25).
	FullWait time.Duration
	// Backlog bounds the changes of names that are answered and not at the hub, in bytes: about 70 each. A recall
	// waits for all of them. Default 1 MiB; negative: every change of names goes to the hub at once.
	Backlog int
	// InodeCredit is how many inodes are asked for ahead of their creation in a tree with a quota (A25). Default 1024.
	InodeCredit int
	// Idle is how long W on a directory, a dirty mark or credit for inodes is kept after it was last needed. Default 5 s.
	Idle time.Duration
	// Shared is how long W is not asked for again on a directory that another site wanted. Default 1 min (A24).
	Shared time.Duration
}

// WithDefaults returns c with its zero fields filled.
func (c Config) WithDefaults() Config {
	set := func(p *int, v int) {
		if *p == 0 {
			*p = v
		}
	}
	set(&c.Inodes, 256<<10)
	set(&c.Entries, 4*c.Inodes)
	set(&c.Flushes, 8)
	set(&c.UploadBatch, 31<<19)
	set(&c.Bundle, 31<<19)
	set(&c.Bundles, 4)
	set(&c.Ahead, 64)
	set(&c.Nodes, 256*c.Inodes)
	set(&c.IdleDeltas, 8)
	set(&c.Page, 512)
	set(&c.Backlog, 1<<20)
	set(&c.InodeCredit, 1024)
	c.Idle, c.Shared = cmp.Or(c.Idle, 5*time.Second), cmp.Or(c.Shared, time.Minute)
	if c.Quiet == 0 {
		c.Quiet = 500 * time.Millisecond
	}
	if c.Quantum == 0 {
		c.Quantum = time.Second
	}
	if c.Linger == 0 {
		c.Linger = time.Second
	}
	if c.Prefetch == 0 {
		c.Prefetch = 256 << 20
	}
	if c.ReadAhead == 0 {
		c.ReadAhead = 256 << 20
	}
	if c.FullWait == 0 {
		c.FullWait = 10 * time.Second
	}
	return c
}

// Tickets keeps the ticket of the last session over a restart (A10).
type Tickets interface {
	// Load gives the ticket if the process that saved it is gone for sure, else the zero ticket: whoever
	// comes with it ends what that process may do, at once.
	Load() (namespace.Ticket, error)
	Save(namespace.Ticket) error // durable when it returns
}

// Deps are what a Spoke stands on.
type Deps struct {
	Connector Connector
	Tickets   Tickets
	// History is the namespace's when the journal was last replayed; 0: not known.
	History uint64
	// OpenCache makes the chunk cache once the namespace's digest key is known.
	OpenCache func(h *chunk.Hasher, blobs storage.Blobs) (*cache.Store, error)
	// PrefetchState keeps what the prefetch cache has learned over a restart; nil keeps nothing.
	PrefetchState engine.Store
	Journal       *journal.Journal
	Boot          func() fabric.Instant
	Wall          func() time.Time
	Slog          *slog.Logger
}
