// Package pending has the changes by which a node is ahead of the hub: unpublished files, and each writer's deferred ops.
//
// The invariants:
//   - A change is made locally only under W, and W is needed for as long as an inode has anything pending.
//   - A deferred op leaves with or after the files that its writer has closed before, or with promises of them.
//   - Whatever will not reach the hub in its place stops the jobs that may rely on it.
//
// The package does no I/O, and nothing in it is safe for concurrent use. See docs/internals/write-order.md.
package pending

import (
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/dirty"
	"github.com/spokefs/spokefs/fabric/spoke/internal/env"
	"github.com/spokefs/spokefs/fabric/spoke/internal/jobs"
	"github.com/spokefs/spokefs/fabric/spoke/internal/locktable"
	"github.com/spokefs/spokefs/fabric/spoke/internal/markers"
	"github.com/spokefs/spokefs/fabric/spoke/internal/names"
	"github.com/spokefs/spokefs/fabric/spoke/internal/oplog"
	"github.com/spokefs/spokefs/fabric/spoke/internal/order"
	"github.com/spokefs/spokefs/internal/recent"
	"github.com/spokefs/spokefs/storage/chunk"
)

// Config has the limits of a Set. The fields are those of spoke.Config, which describes them.
type Config struct {
	Backlog, InodeCredit, UploadBatch int
	Linger, Quiet, Idle               time.Duration
}

// Deps are the other records of the node that a Set reads and changes.
type Deps struct {
	Env     *env.Env
	Hasher  *chunk.Hasher
	Names   *names.Table
	Markers *markers.Table
	Ops     *oplog.Log
	Closed  *order.Tracker
	Jobs    *jobs.Table
	Locks   *locktable.Current
}

// Set is all that is pending in one namespace. Each of its parts uses only those before it.
type Set struct {
	Clock   *Clock
	Files   *Files
	Losses  *Losses
	Changes *Changes

	node *node
}

// node is what the parts of a Set share.
type node struct {
	cfg     Config
	env     *env.Env
	names   *names.Table
	markers *markers.Table
	ops     *oplog.Log
	closed  *order.Tracker // the files that each writer has closed
	locks   *locktable.Current
	clock   Clock
	sess    *Session // the current one
}

// Session is what pending changes need of a session with the hub.
type Session struct {
	*names.Session
	Markers markers.Session
	History uint64 // the hub's; a restore changes it
	Number  uint64 // counts the sessions of this process
	Tag     uint32 // identifies the session in the journal

	numbers    numberRange
	inheritedW map[fabric.Ino]bool // see Changes.HasInheritedChanges
}

// New returns an empty Set, which needs SetSession.
func New(cfg Config, d Deps) *Set {
	n := &node{
		cfg: cfg, env: d.Env, names: d.Names, markers: d.Markers, ops: d.Ops, closed: d.Closed, locks: d.Locks,
		clock: Clock{wall: d.Env.Wall},
	}
	files := &Files{
		node: n, hasher: d.Hasher, unpublished: map[fabric.Ino]*names.Inode{}, unloaded: map[fabric.Ino]*dirty.File{},
		publishes: env.Counts[fabric.Ino]{}, promises: env.Counts[fabric.Ino]{},
	}
	losses := &Losses{node: n, files: files, jobs: d.Jobs, verifier: uint64(d.Env.Wall().UnixNano())}
	changes := &Changes{
		node: n, files: files, losses: losses, quotas: inodeQuotas{}, requests: recent.Map[requestKey, bool]{Limit: 64 << 10},
	}
	return &Set{Clock: &n.clock, Files: files, Losses: losses, Changes: changes, node: n}
}

// SetSession hands all that is pending to a new session.
func (s *Set) SetSession(ss *Session) {
	s.node.sess = ss
	s.Losses.inheritOps()
}

func (n *node) hasOps(ino fabric.Ino) bool { return n.ops.LastOf(ino) != 0 }

// lockTag returns the journal.Record.LockedIn of a change that a user makes now. j may be nil.
func (n *node) lockTag(uid uint32, j *jobs.Job) uint32 {
	if n.locks.Table().Guarding(uid, j) {
		return n.sess.Tag
	}
	return 0
}

// Status is a summary of a Set.
type Status struct {
	Dirty      int           // files and directories not yet published
	Ops        int           // deferred ops that the hub does not have yet
	SingleCopy int           // inodes with synced data that only this node's journal may have
	Parked     int           // files and deferred ops so far
	Lag        time.Duration // the age of the oldest change that the hub does not have
}

// Status returns the present state.
func (s *Set) Status() Status {
	n, unpublished := s.node, s.Files.unpublished
	now := n.env.Now()
	st := Status{Dirty: len(unpublished), Ops: n.ops.Len(), Parked: s.Losses.parked + s.Losses.conflicts}
	for ino := range n.ops.Inodes() {
		if unpublished[ino] == nil {
			st.Dirty++
		}
	}
	for ino := range n.markers.Inodes() {
		if unpublished[ino] != nil || n.hasOps(ino) {
			st.SingleCopy++
		}
	}
	if st.Ops > 0 {
		st.Lag = now.Sub(n.ops.Oldest().Since)
	}
	for _, file := range unpublished {
		st.Lag = max(st.Lag, file.File.DirtyFor(now))
	}
	return st
}

// Clock stamps local changes with an estimate of the hub's wall clock.
type Clock struct {
	Skew fabric.Time // the hub's clock minus ours, measured at the last renewal

	wall func() time.Time
	last fabric.Time // the latest result of Next
}

// Next returns the hub's time. It grows with each call, unless a clock that was far ahead has been corrected.
func (c *Clock) Next() fabric.Time {
	now := fabric.Time(c.wall().UnixNano()) + c.Skew
	if time.Duration(c.last-now) > namespace.ClockTolerance {
		c.last = 0
	}
	c.last = max(now, c.last+1)
	return c.last
}
