// Package content reads the bytes of files, and cuts them into blobs for an upload. A file is a published manifest under an overlay
// of journalled writes. The package knows the cache, the journal and the hasher, and nothing of rights or sessions; the caller
// decides which version may be read.
package content

import (
	"context"
	"runtime"
	"sync/atomic"

	"github.com/spokefs/spokefs/cache"
	"github.com/spokefs/spokefs/cache/journal"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/earlier"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/chunk"
)

// Config holds a Store's parameters.
type Config struct {
	Chunking chunk.Params
	Nodes    int // bytes of decoded manifest nodes kept in memory
	// DensePays reports whether fewer bytes are worth CPU time now.
	DensePays func() bool
	// DeltasPay reports for each direction whether chunks should cross the link as deltas. The default says no.
	DeltasPay func() (up, down bool)
	// Go runs a function in a goroutine that the owner ends and waits for when it stops. It is needed if deltas pay.
	Go func(func(context.Context))
	// Offer, if set, takes the runs of blobs that have been written and cached. It must not wait.
	Offer func(runs [][]storage.Ref)
	// AskRegistrar, if set, calls AnswerAsRegistrar at the node that the site agrees on, which may be this one.
	AskRegistrar func(context.Context, VersionQuery) (VersionAnswer, error)
}

// Store gives access to the content of one namespace. Calls may overlap.
type Store struct {
	cfg     Config
	hasher  *chunk.Hasher
	cache   *cache.Store
	journal *journal.Journal
	nodes   nodeCache
	slices  sliceTable

	recent earlier.Recent // the large files that were read or written here, and so may be earlier versions
	site   *siteVersions
	places earlier.Places // where the bases lie of the chunks that are about to cross the link

	sealers chan struct{} // semaphore for blocks that are being hashed and compressed
}

// New returns a Store.
func New(cfg Config, h *chunk.Hasher, c *cache.Store, j *journal.Journal) *Store {
	if cfg.DeltasPay == nil {
		cfg.DeltasPay = func() (up, down bool) { return false, false }
	}
	return &Store{
		cfg: cfg, hasher: h, cache: c, journal: j, nodes: nodeCache{limit: cfg.Nodes}, sealers: make(chan struct{}, runtime.GOMAXPROCS(0)),
		site: newSiteVersions(),
	}
}

// Version is the content of a file at one moment: the published base under the writes made since.
type Version struct {
	Base  namespace.Content
	Over  Overlay
	Size  int64
	Whole bool          // upload the base too, because the hub may not have it
	Sent  *atomic.Int64 // counts the bytes uploaded; may be nil
	// Grow, if not nil, is called when an upload nears the end. It may replace Over and Size with those of a later
	// version whose first cut bytes are the same. It reports whether a later call could still do so.
	Grow func(cut int64) bool
}
