package oplog

import (
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// Point is some ops that a caller can wait for. Once they have left, so have all that they come after. The zero value has none.
type Point []uint64

// With returns the point with one more op, unless that is 0.
func (p Point) With(seq uint64) Point {
	if seq == 0 || slices.Contains(p, seq) {
		return p
	}
	return append(p, seq)
}

// Reached reports whether the hub has the ops of a point.
func (l *Log) Reached(p Point) bool {
	return !slices.ContainsFunc(p, func(seq uint64) bool { return l.queued(seq) != nil })
}

// Expedite makes the ops of a point leave without lingering.
func (l *Log) Expedite(point Point) {
	for _, seq := range point {
		if p := l.queued(seq); p != nil && !p.awaited {
			p.awaited = true
			l.awaited++
			l.Wake()
		}
	}
}

// All returns the point after all ops.
func (l *Log) All() (all Point) {
	for _, q := range l.queues {
		all = append(all, q.last)
	}
	return all
}

// Before returns the ops that must reach the hub before a request about some inodes. The request overtakes only the unrelated
// ops that wait for an upload.
func (l *Log) Before(inos ...fabric.Ino) (before Point) {
	for _, q := range l.queues {
		before = before.With(q.unhindered)
	}
	for _, ino := range inos {
		before = before.With(l.lastOf[ino])
	}
	return before
}

// UnderLocks returns the point after the ops that some users have made under an exclusive lock.
func (l *Log) UnderLocks(includes func(uid uint32) bool) (locked Point) {
	newest := map[uint64]uint64{}
	for p := range l.From(0) {
		if p.LockedIn != 0 && includes(namespace.FootprintOf(p.Op).Who.UID) {
			newest[p.Rule.Queue] = p.seq
		}
	}
	for _, seq := range newest {
		locked = append(locked, seq)
	}
	return locked
}

// Unprotected returns the part of a point that dirty markers do not protect from other nodes.
func (l *Log) Unprotected(point Point) (unprotected Point) {
	for _, seq := range point {
		if p := l.queued(seq); p != nil {
			unprotected = unprotected.With(min(seq, l.queues[p.Rule.Queue].unprotected))
		}
	}
	return unprotected
}
