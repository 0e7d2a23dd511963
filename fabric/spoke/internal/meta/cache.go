// Package meta has what a spoke knows of its namespace: the session's rights, the names and attributes that are cached under
// them, and the changes by which the node is ahead of the hub.
//
// The invariant: a cached value is served only while a right covers it, and no command in flight may change it. Checking the
// right and using the value must be one step, so one lock guards everything, and each exported method is a transition under
// that lock. The lock is private. The package has no way to a disk or to the hub, so nothing slow happens under the lock:
// a transition returns what its caller must do next, or starts the Handler in a goroutine.
//
// Methods that take a context may wait for other transitions, and release the lock meanwhile. The rules of the protocol are in
// docs/design/coherence.md.
package meta

import (
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/dirty"
	"github.com/spokefs/spokefs/fabric/spoke/internal/env"
	"github.com/spokefs/spokefs/fabric/spoke/internal/guess"
	"github.com/spokefs/spokefs/fabric/spoke/internal/jobs"
	"github.com/spokefs/spokefs/fabric/spoke/internal/locktable"
	"github.com/spokefs/spokefs/fabric/spoke/internal/markers"
	"github.com/spokefs/spokefs/fabric/spoke/internal/names"
	"github.com/spokefs/spokefs/fabric/spoke/internal/oplog"
	"github.com/spokefs/spokefs/fabric/spoke/internal/order"
	"github.com/spokefs/spokefs/fabric/spoke/internal/pending"
	"github.com/spokefs/spokefs/storage/chunk"
)

// Config has the limits of a Cache. The fields are those of spoke.Config, which describes them.
type Config struct {
	Inodes, Entries, IdleDeltas, Page    int
	Backlog, InodeCredit, UploadBatch    int
	Linger, Quantum, Quiet, Idle, Shared time.Duration
}

// Handler carries out the effects that no caller waits for. The Cache calls each method in a goroutine of its own.
type Handler interface {
	// InvalidateAll makes kernels drop all that they have cached.
	InvalidateAll(*Session)
	// BeginTerm does the same for a new leader, and then calls Cache.TermCleared.
	BeginTerm(*Session, fabric.Term)
	// Invalidate makes kernels drop keys, and then sends the ack.
	Invalidate(*Session, []fabric.Key, rights.Ack)
	// GiveBack carries out a recall, from Cache.BeginReturn on.
	GiveBack(*Session, rights.Give)
	// PublishForStat publishes a file for another node that wants its attributes, and keeps W.
	PublishForStat(*Session, rights.Recall, *dirty.File)
	// Release gives rights back without a recall. It invalidates kernels and calls Cache.Released first.
	Release(*Session, []rights.Grant)
}

// Cache is the node's picture of one namespace. It is safe for concurrent use.
type Cache struct {
	cfg     Config
	env     *env.Env
	closed  *order.Tracker
	handler Handler

	mu env.Monitor // guards the fields below, and the unexported ones of sessions

	sess          *Session
	reconnected   *fabric.Instant // when the last outage ended; nil if there was none
	staleSessions int             // lost sessions from which observers may still cache something
	doubts        int             // see BeginDoubt
	roundTrip     time.Duration   // of the last renewal

	table    *names.Table
	inflight inflight

	markers *markers.Table
	ops     *oplog.Log
	pending *pending.Set
	files   *pending.Files
	losses  *pending.Losses
	changes *pending.Changes

	guesses *guess.Runs
}

// New returns an empty Cache. SetHandler and StartSession must come before any other call.
func New(cfg Config, e *env.Env, hasher *chunk.Hasher, closed *order.Tracker, running *jobs.Table, locks *locktable.Current) *Cache {
	c := &Cache{
		cfg: cfg, env: e, closed: closed, inflight: newInflight(), markers: markers.New(cfg.Inodes / 2), ops: oplog.New(),
	}
	c.table = names.New(names.Config{Inodes: cfg.Inodes, Entries: cfg.Entries, IdleDeltas: cfg.IdleDeltas, Page: cfg.Page}, e.Now,
		c.evictInodesLocked)
	c.pending = pending.New(pending.Config{
		Backlog: cfg.Backlog, InodeCredit: cfg.InodeCredit, UploadBatch: cfg.UploadBatch, Linger: cfg.Linger, Quiet: cfg.Quiet, Idle: cfg.Idle,
	}, pending.Deps{Env: e, Hasher: hasher, Names: c.table, Markers: c.markers, Ops: c.ops, Closed: closed, Jobs: running, Locks: locks})
	c.files, c.losses, c.changes = c.pending.Files, c.pending.Losses, c.pending.Changes
	c.guesses = guess.New(guess.Config{Inodes: cfg.Inodes, Quantum: cfg.Quantum, Idle: cfg.Idle, Shared: cfg.Shared},
		guess.Deps{Now: e.Now, Names: c.table, Owned: c.changes, Sort: c.sortLocked})
	return c
}

// sortLocked sorts a list of entries, and releases the lock meanwhile.
func (c *Cache) sortLocked(l *names.EntryList) {
	if !l.IsSorted() {
		c.mu.Unlock()
		defer c.mu.Lock()
		l.Sort()
	}
}

// SetHandler names the Handler, which needs the Cache itself.
func (c *Cache) SetHandler(h Handler) { c.handler = h }

// Changed returns a channel that is closed after the next transition that anybody may be waiting for.
func (c *Cache) Changed() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mu.Changed()
}

// stepLocked passes an event to a session's rights, and carries out the effects, except for Give.
func (c *Cache) stepLocked(ss *Session, e rights.CacheEvent) []rights.CacheEffect {
	out := ss.state.Rights.Step(c.env.Now(), e, nil)
	switch e.(type) {
	case rights.Leased, rights.Recalled, rights.Answered:
		c.mu.Broadcast()
	}
	for _, f := range out {
		switch f := f.(type) {
		case rights.NewTerm:
			c.table.EndTerm(ss.state.Session)
			c.mu.Broadcast()
			c.env.Go(func() { c.handler.BeginTerm(ss, f.Term) })
		case rights.Suspend:
			c.handleInvalidationLocked(ss, f.Invalidation)
		case rights.Resume:
			c.table.ApplyPush(ss.state.Session, &f.Push)
		case rights.Gap:
			c.table.Forget(f.Ino)
		case rights.Changed:
			c.env.Go(func() {
				c.env.Log.Info("lease", "state", f.To.String())
				if f.To != rights.Live { // again at the lapse, for what was served during jeopardy
					c.handler.InvalidateAll(ss)
				}
			})
			c.mu.Broadcast()
			close(ss.leaseChanged)
			ss.leaseChanged = make(chan struct{})
		}
	}
	return out
}

// acceptGrantLocked records a grant, and reports whether the state that came with it may be cached.
func (c *Cache) acceptGrantLocked(ss *Session, g rights.Grant) bool {
	if g.Right == 0 || ss != c.sess {
		return false
	}
	for _, e := range c.stepLocked(ss, rights.Granted{Grant: g}) {
		if _, ok := e.(rights.Accepted); ok {
			c.guesses.NoteGrant(g)
			if c.guesses.WritersWait(g.Ino) {
				c.mu.Broadcast() // a recall may be waiting for this grant
			}
			return true
		}
	}
	return false
}
