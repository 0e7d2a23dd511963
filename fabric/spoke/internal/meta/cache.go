// Package meta has what a spoke knows of its namespace, under one lock. A Cache composes types that have no lock: the session's
// rights, the cached names (package names), what is pending (pending, markers), and the guesses that save round trips (guess).
//
// The invariant: checking a right, using a cached value and recording a change are one step, so that no recall comes in between.
// The package has no way to a disk or to the hub, so nothing slow happens under the lock. A transition that needs I/O in its
// middle returns a value, such as a Change or a Return. That value says what to do, and its methods take the outcome.
//
// Methods that take a context may wait for other transitions, and release the lock meanwhile. The rules of the protocol are in
// docs/internals/coherence.md.
package meta

import (
	"time"

	"github.com/spokefs/spokefs/fabric"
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

// Cache is the node's picture of one namespace. It is safe for concurrent use.
type Cache struct {
	cfg    Config
	env    *env.Env
	closed *order.Tracker // the files that each writer has closed; it has its own lock

	mu env.Monitor // guards the fields below, and the unexported ones of the values that transitions return

	names   *names.Table
	markers *markers.Table
	ops     *oplog.Log
	pending *pending.Set
	files   *pending.Files // a part of pending, like the next two
	losses  *pending.Losses
	changes *pending.Changes
	guesses *guess.Runs

	sess          *Session        // the newest, which may be lost
	reconnected   *fabric.Instant // when the last outage ended; nil if there was none
	roundTrip     time.Duration   // of the last renewal
	staleSessions int             // lost sessions from which observers may still cache something
	doubts        int             // the Doubts that have not ended
	inflight      inflight

	readHolds map[fabric.Ino][]*Open // the opens between BeginHold and EndHold
}

// New returns an empty Cache. A session must start before any other call.
func New(cfg Config, e *env.Env, hasher *chunk.Hasher, closed *order.Tracker, running *jobs.Table, locks *locktable.Current) *Cache {
	c := &Cache{cfg: cfg, env: e, closed: closed, inflight: newInflight(), markers: markers.New(cfg.Inodes / 2), ops: oplog.New()}
	c.readHolds = map[fabric.Ino][]*Open{}
	limits := names.Config{Inodes: cfg.Inodes, Entries: cfg.Entries, IdleDeltas: cfg.IdleDeltas, Page: cfg.Page}
	c.names = names.New(limits, e.Now, c.makeRoomLocked)
	c.pending = pending.New(pending.Config{
		Backlog: cfg.Backlog, InodeCredit: cfg.InodeCredit, UploadBatch: cfg.UploadBatch,
		Linger: cfg.Linger, Quiet: cfg.Quiet, Idle: cfg.Idle,
	}, pending.Deps{Env: e, Hasher: hasher, Names: c.names, Markers: c.markers, Ops: c.ops, Closed: closed, Jobs: running, Locks: locks})
	c.files = c.pending.Files
	c.losses = c.pending.Losses
	c.changes = c.pending.Changes
	c.guesses = guess.New(guess.Config{Inodes: cfg.Inodes, Quantum: cfg.Quantum, Idle: cfg.Idle, Shared: cfg.Shared},
		guess.Deps{Now: e.Now, Names: c.names, Owned: c.changes, Sort: c.sortLocked})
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

// Changed returns a channel that is closed after the next transition that anybody may be waiting for.
func (c *Cache) Changed() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mu.Changed()
}

// Stamp returns a time stamp for a local change.
func (c *Cache) Stamp() fabric.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.pending.Clock.Next()
}

// ForgetAll drops all cached names and attributes.
func (c *Cache) ForgetAll() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.names.ForgetAll()
	c.mu.Broadcast()
}

// inflight counts what is in flight for each file, besides commands.
type inflight struct {
	closes        env.Counts[fabric.Ino] // reports that the file is no longer open here
	invalidations env.Counts[fabric.Ino] // observer invalidations that an ack waits for
	acks          env.Counts[fabric.Ino] // acks that give up all rights to a file that is open here
	sent          map[*Command]bool      // changes that have had their turn
	begun, ended  uint64                 // commands and publishes so far
}

func newInflight() inflight {
	type counts = env.Counts[fabric.Ino]
	return inflight{closes: counts{}, invalidations: counts{}, acks: counts{}, sent: map[*Command]bool{}}
}
