package spoke

import (
	"cmp"
	"context"
	"log/slog"
	"time"

	"github.com/spokefs/spokefs/cache"
	"github.com/spokefs/spokefs/cache/journal"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/budget"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/prefetch/engine"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/chunk"
	"github.com/spokefs/spokefs/storage/transfer"
)

// Config configures a Spoke. WithDefaults fills in the zero fields.
type Config struct {
	// Inodes limits the cached inodes; beyond it the least recently used are evicted. Default 262,144, about 200 MB.
	// Their inline content and xattrs may take about 1 KiB more for each.
	Inodes int
	// Entries limits the cached names and absences of all directories together. Default 4 × Inodes.
	Entries int
	// Linger is how long a write waits for further writes before it is flushed, unless the file is synced, closed or
	// recalled, or four UploadBatches are waiting. A deferred op waits a twentieth of it. Default 1 s.
	Linger time.Duration
	// Quantum is the longest time for which local writers keep W while another site waits. It must be far below the
	// lease. Default 1 s; if negative, W is given back at once.
	Quantum time.Duration
	// Flushes limits how many files are chunked at once. Default 8.
	Flushes int
	// UploadBatch is how many compressed bytes of a file are uploaded together. The hub stores them as one object.
	// Default 15.5 MiB.
	UploadBatch int
	// UploadWindow limits the compressed bytes that are uploaded or wait for the link, beside one batch per file. Default
	// 1 GiB; above 256 MiB the window in use follows the link.
	UploadWindow int64
	// Bundle is how many compressed bytes background flushes of several files upload together. Default 15.5 MiB, which
	// with header and index is just below the hub's pack size.
	Bundle int
	// Bundles limits the bundles that are not stored yet; further files wait. Default 4.
	Bundles int
	// Quiet is how long a bundle waits for another file. In total it waits at most 20 times as long. Default 500 ms, so
	// that writers of 1.6 MB/s fill a bundle.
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
	// Nodes limits the manifest nodes kept in memory, in bytes. Default 256 × Inodes, because a small file's manifest
	// is about 256 bytes.
	Nodes int
	// IdleDeltas is how many changes by other nodes an unused directory stays cached through, plus one for each Page of
	// its entries. Each such change costs the writer a round trip to this node. Default 8.
	IdleDeltas int
	// Page is how many directory entries are requested at first; later requests of a listing are larger. Default 512.
	Page int
	// FullWait is how long a writer waits on a full journal without progress, if the disk is full or flushes are refused.
	// Default 10 s.
	FullWait time.Duration
	// Backlog limits the deferred ops that the hub does not have yet, in bytes (about 70 each). A recall waits for all
	// of them. Default 1 MiB; if negative, no op is deferred.
	Backlog int
	// InodeCredit is how many inodes are reserved in advance in a tree with a quota. Default 1024.
	InodeCredit int
	// Idle is how long W on a directory, a dirty marker or an inode reservation is kept after its last use. Default 5
	// s.
	Idle time.Duration
	// Shared is how long the node at most refrains from taking W on a directory that other sites keep wanting, or from caching
	// such a lock. An unused cached lock is kept as long. Default 1 min.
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
	c.UploadWindow = cmp.Or(c.UploadWindow, 1<<30)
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

// Tickets stores the last session's ticket across restarts.
type Tickets interface {
	// Load returns the saved ticket if the process that saved it is certainly gone, and the zero ticket otherwise.
	// Presenting the ticket fences that process at once.
	Load() (namespace.Ticket, error)
	Save(namespace.Ticket) error // durable when it returns
}

// Deps are the dependencies of a Spoke.
type Deps struct {
	Connector Connector
	Tickets   Tickets
	// History is the namespace's history when the journal was last replayed, or 0 if unknown.
	History uint64
	// OpenCache opens the chunk cache once the namespace's digest key is known.
	OpenCache func(h *chunk.Hasher, blobs transfer.Blobs) (*cache.Store, error)
	// PrefetchState keeps what the prefetch cache has learned over a restart; nil keeps nothing.
	PrefetchState engine.Store
	// Versions, if set, keeps the list of large files over a restart. AskRegistrar, if set, shares it with the site's other nodes.
	Versions     VersionStore
	AskRegistrar func(context.Context, VersionQuery) (VersionAnswer, error)
	// MayPrefetch, if set, returns an error while nothing may be fetched before a client asks for it.
	MayPrefetch func() error
	// DownloadLimits, if set, returns how many bytes may come from the hub each second, and in the rest of the day.
	DownloadLimits func() (rate, bytes int64)
	// FailKeptOpens, if set, is told of each file of which something is parked, before the journal forgets that. It must make
	// the file's opens for writing fail in later processes, if they can outlive this one. It must not call the spoke.
	FailKeptOpens func(namespaceID uint64, ino fabric.Ino)
	// Offer, if set, takes the runs of blobs that this node has written and cached, for the site's cache. It must not wait.
	Offer func(runs [][]storage.Ref)
	// Audit, if set, takes the accesses through portals with Policy.Audit. It must not wait.
	Audit func(fabric.Access)
	// Sending and Fetching, if set, are the memory that all namespaces share for uploads and for prefetch.
	Sending, Fetching *budget.Share
	// ClusterVersion returns the cluster's version, and must not wait. If it is nil, the cluster has the newest.
	ClusterVersion func() uint32
	// Mirror, if not nil, keeps a copy of the journal at another node.
	Mirror  Mirror
	Journal *journal.Journal
	Boot    func() fabric.Instant
	Wall    func() time.Time
	Slog    *slog.Logger
}

// Mirror keeps a copy of a journal, which another node publishes if this one is lost.
type Mirror interface {
	// Sync returns once the copy has all records so far, or can no longer be published. enough reports whether the journal
	// is then as durable as the operator has asked for.
	Sync(ctx context.Context) (enough bool, err error)
}
