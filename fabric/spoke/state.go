package spoke

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/spokefs/spokefs/cache"
	"github.com/spokefs/spokefs/cache/journal"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/content"
	"github.com/spokefs/spokefs/storage/chunk"
)

// env is what all parts of a spoke share without a lock. New fills it in before the first session starts. After that, only
// the atomic fields change.
type env struct {
	cfg     Config
	deps    Deps
	info    namespace.Info
	hasher  *chunk.Hasher
	cache   *cache.Store
	journal *journal.Journal
	content *content.Store

	ctx     context.Context // ends with Close
	cancel  context.CancelFunc
	workers sync.WaitGroup

	history   atomic.Uint64 // of the namespace; it changes when the hub is restored
	access    atomic.Pointer[accessGrant]
	abandoned atomic.Bool // see Abandon
	counters  counters
}

// coherentState is the node's picture of the namespace: the session's rights, what is cached under them, and the changes by
// which the node is ahead of the hub. A cached value is served only while a right covers it and no command in flight may
// change it. Its methods send no commands and flush nothing.
type coherentState struct {
	env
	observers observers // has its own mutex
	// afterNewTerm is called without mu, once nothing of earlier terms is in use here or in kernels.
	afterNewTerm func(*session, fabric.Term)

	// mu guards the fields below, and is called Spoke.mu elsewhere. One mutex covers them all because checking a right and
	// using the cached value must be one critical section. It is never held across I/O, except for short journal records.
	// The lock order is described at file.
	mu      sync.Mutex
	changed chan struct{} // closed by broadcastLocked; nil while nobody waits

	sess          *session
	staleSessions int // lost sessions from which observers may still cache something
	clock         hubClock
	meta          metaCache
	inflight      inflight

	dirty    map[fabric.Ino]*inode // files with unpublished writes
	deferred opQueue
	verifier uint64 // changes whenever unsynced writes may have been lost
}
