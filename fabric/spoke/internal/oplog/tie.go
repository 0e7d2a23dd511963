package oplog

import (
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/order"
)

// A file's publish comes after all of the file's own ops, and before the ops that follow the file. So an op on a file that earlier
// ops follow is tied to those: they must share a batch. If the op destroys the file, the batch needs no publish of it, because
// the hub never shows the state in between.

// span is a range of ops.
type span struct{ first, last uint64 }

// tiedFrom returns the oldest op with which a new op on some inodes must share a batch, or 0.
func (l *Log) tiedFrom(inos []fabric.Ino) (first uint64) {
	for _, ino := range inos {
		if follower := l.FirstFollower(ino); follower != 0 && (first == 0 || follower < first) {
			first = follower
		}
	}
	if l.tied.first <= first && first <= l.tied.last {
		return l.tied.first
	}
	return first
}

// MustLeaveBefore returns the ops that must reach the hub before a new op may join the log. They would otherwise be tied to it,
// and make a batch too large or too late. drops says that the op discards the unpublished writes of its target.
func (l *Log) MustLeaveBefore(op *Op, drops bool) (before Point) {
	subjects := namespace.Subjects(op.Op)
	first := l.tiedFrom(subjects)
	if first == 0 {
		return nil
	}
	// Only the newest span is known, so an op that reaches behind it could join others to it.
	if first >= l.tied.first && l.mayTie(first) {
		if !drops || l.mayReplace(op, first) {
			return nil
		}
		return l.Followers(op.Target())
	}
	for _, ino := range subjects {
		before = append(before, l.followers[ino]...)
	}
	return before
}

// mayTie reports whether the ops from first on leave room in their batch for one more.
func (l *Log) mayTie(first uint64) bool {
	var ops, bytes, promises int
	for p := range l.From(first) {
		ops++
		bytes += p.Bytes
		promises += len(p.Rule.Follows)
		for _, v := range p.Rule.Follows {
			last := l.queued(l.lastOf[v.Ino])
			if last == nil || last.seq < first {
				continue
			}
			destroysFile := last.Destroys() && last.Target() == v.Ino // the batch then needs no publish of it
			if !destroysFile {
				bytes += publishBytes + fabric.MaxInline
			}
		}
		if ops >= maxTied || bytes > batchBytes/2 || promises > MaxPromises-MaxFollowed {
			return false
		}
	}
	return true
}

// mayReplace reports whether an op may make the upload of a followed file needless. The ops from first on then wait for the
// op's own files instead. That must end some time, or a program that saves quickly would never get a version to the hub.
func (l *Log) mayReplace(op *Op, first uint64) bool {
	for p := range l.From(first) {
		own := p.Rule.Queue == op.Rule.Queue
		if own && (p.awaited || op.Since.Sub(p.Since) >= order.Lag) {
			return false
		}
	}
	for _, seq := range l.followers[op.Target()] {
		if l.queued(seq).Rule.Queue != op.Rule.Queue {
			return false
		}
	}
	// In the queue 0, the hub could apply some of the tied ops and skip the others.
	return op.Rule.Queue != 0 && op.Rule.UndoLog == 0
}
