// Package oplog has the deferred ops that the hub does not have yet, in one queue for each writer, and decides which of them may
// be sent. See docs/internals/write-order.md.
//
// The invariants:
//   - An op leaves after the earlier ops of its queue, after those that touch its inodes, and with or after the publishes or
//     promises of the files that it follows. It waits for nothing else.
//   - The journal has the ops without a gap. Only the newest can be missing from it.
//   - Once an op is skipped, so are the later ones that may rely on it.
//
// The package does no I/O. A Log is not safe for concurrent use; the metadata cache guards it with its own lock, because an
// op is checked, applied and queued in one step.
package oplog

import (
	"iter"
	"maps"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/env"
	"github.com/spokefs/spokefs/internal/invariant"
)

// Log holds the ops of all queues. They are numbered from 1 on, and 0 stands for none.
type Log struct {
	// ops begins with the oldest op that the hub lacks. An op that has overtaken that one stays here, as it does in the journal.
	ops   []Op
	done  uint64 // the number before that of ops[0]
	count int    // of the ops that have not left
	bytes int    // of all ops

	queues    map[uint64]*queue       // those with an op that has not left
	lastOf    map[fabric.Ino]uint64   // the newest op of each inode
	followers map[fabric.Ino][]uint64 // the ops that follow each file
	awaited   int                     // ops that a caller waits for
	tied      span                    // the newest ops that must share a batch
	staged    map[fabric.Ino]*Publish // the publishes that wait for a batch
	known     []fabric.Ino            // see namespace.Queues

	work env.Signal
}

// queue has the newest ops of one writer that have some property, or 0 where none has it. The queue 0 has the ops of all writers
// that an earlier release has journaled without a queue.
type queue struct {
	last        uint64
	unhindered  uint64 // no upload holds it up
	unprotected uint64 // dirty markers do not protect it from other nodes
	unskipped   uint64 // see Log.Skip
}

// New returns an empty log.
func New() *Log {
	return &Log{
		queues: map[uint64]*queue{}, lastOf: map[fabric.Ino]uint64{}, followers: map[fabric.Ino][]uint64{},
		staged: map[fabric.Ino]*Publish{}, work: env.NewSignal(),
	}
}

// queued returns an op that has not left, or nil.
func (l *Log) queued(seq uint64) *Op {
	if seq <= l.done || l.ops[seq-l.done-1].left {
		return nil
	}
	return &l.ops[seq-l.done-1]
}

func (l *Log) tail() uint64 { return l.done + uint64(len(l.ops)) }

// From returns the ops from a number on that have not left, oldest first. The caller must not change or keep them.
func (l *Log) From(first uint64) iter.Seq[*Op] {
	return func(yield func(*Op) bool) {
		for seq := max(first, l.done+1); seq <= l.tail(); seq++ {
			if p := l.queued(seq); p != nil && !yield(p) {
				return
			}
		}
	}
}

// Push queues an op that is about to be journaled, and returns its number. Journaled must follow. protected says that dirty
// markers keep other nodes from all that the op touches and follows. Push must not be called while Unjournaled is not 0.
func (l *Log) Push(p Op, protected bool) uint64 {
	if l.Unjournaled() != 0 {
		invariant.Violated("a deferred op follows one that the journal lacks")
	}
	if first := l.tiedFrom(namespace.Subjects(p.Op)); first != 0 {
		l.tied = span{first, l.tail() + 1}
	}
	if q := l.queues[p.Rule.Queue]; q != nil && (p.Job == nil || p.Rule.Queue == 0) {
		p.Skip = l.queued(q.last).Skip
	}
	p.journaling = appending
	p.protected = protected
	l.push(p)
	return l.tail()
}

// Journaled records the newest op's size and its place in the journal. If r is nil the journal has refused the op, which is sent
// all the same.
func (l *Log) Journaled(r *Record, bytes int) {
	p := &l.ops[len(l.ops)-1]
	p.Bytes = bytes
	l.bytes += bytes
	if r == nil {
		p.journaling = refused
		l.Expedite(Point{p.seq})
	} else {
		p.journaling = journaled
		p.Record = *r
	}
	isNextToLeave := len(p.after) == 0
	mayCompleteBatch := len(l.staged) > 0 || l.tied.last == p.seq // a staged publish or tied ops may be waiting for it
	if isNextToLeave || p.awaited || mayCompleteBatch {
		l.Wake()
	}
}

// Recover queues an op from the journal of an earlier process.
func (l *Log) Recover(p Op) {
	if p.left && len(l.ops) > 0 { // the journal keeps it until the ops before it have left
		p.seq = l.tail() + 1
		l.ops = append(l.ops, p)
		l.bytes += p.Bytes
		return
	}
	p.left = false // no batch would free its record otherwise, and the hub recognizes it
	l.push(p)
	l.Wake()
}

func (l *Log) push(p Op) {
	p.seq = l.tail() + 1
	p.after = l.predecessors(&p)
	if p.Destroys() {
		for _, seq := range l.followers[p.Target()] {
			l.queued(seq).replacedBy = p.seq
		}
	}
	for _, v := range p.Rule.Follows {
		l.followers[v.Ino] = append(l.followers[v.Ino], p.seq)
	}
	for _, ino := range p.Inodes() {
		l.lastOf[ino] = p.seq
	}
	l.ops = append(l.ops, p)
	l.count++
	l.bytes += p.Bytes
	added := l.queued(p.seq)
	l.enter(added)
	l.noteHindrance(added)
}

// predecessors returns the ops that must leave before a new one, or with it.
func (l *Log) predecessors(p *Op) (after Point) {
	for _, id := range []uint64{p.Rule.Queue, 0} { // the queue 0 may have any writer's ops
		if q := l.queues[id]; q != nil {
			after = after.With(q.last)
		}
	}
	for _, ino := range namespace.Subjects(p.Op) {
		after = after.With(l.lastOf[ino])
	}
	for _, v := range p.Rule.Follows {
		after = after.With(l.lastOf[v.Ino])
	}
	return after
}

// enter makes an op the newest of its queue.
func (l *Log) enter(p *Op) {
	q := l.queues[p.Rule.Queue]
	if q == nil {
		q = &queue{}
		l.queues[p.Rule.Queue] = q
	}
	q.last = p.seq
	if !p.protected {
		q.unprotected = p.seq
	}
	if !p.Skip {
		q.unskipped = p.seq
	}
}

// needsFiles reports whether an op keeps behind the files that it follows. A skipped op does so only for later ops, which follow
// those files through it.
func (l *Log) needsFiles(p *Op) bool { return p.seq <= l.queues[p.Rule.Queue].unskipped }

// noteHindrance records whether an upload may hold up an op. It must have been called for all earlier ops.
func (l *Log) noteHindrance(p *Op) {
	p.hindered = p.Rule.Waits() && l.needsFiles(p) || slices.ContainsFunc(p.after, func(seq uint64) bool {
		earlier := l.queued(seq)
		return earlier != nil && earlier.hindered
	})
	// The hub may park an op of the queue 0 without asking, which changes other inodes. So no request may overtake it.
	if !p.hindered || p.Rule.Queue == 0 && p.inherited {
		l.queues[p.Rule.Queue].unhindered = p.seq
	}
}

// reindex describes the queues anew, after ops have left or changed.
func (l *Log) reindex() {
	clear(l.queues)
	for p := range l.From(0) {
		l.enter(p)
	}
	for p := range l.From(0) {
		l.noteHindrance(p)
	}
}

// Pop removes the ops of a batch that the hub has applied.
func (l *Log) Pop(b *Batch) {
	for _, seq := range b.Steps {
		p := l.queued(seq)
		l.unfollow(p, func(fabric.Ino) bool { return true })
		for _, ino := range p.Inodes() {
			if l.lastOf[ino] == seq {
				delete(l.lastOf, ino)
			}
		}
		if p.awaited {
			l.awaited--
		}
		p.left = true
		l.count--
	}
	n := l.leavingInOrder(nil)
	for i := range n {
		l.bytes -= l.ops[i].Bytes
	}
	l.ops = slices.Delete(l.ops, 0, n)
	l.done += uint64(n)
	l.reindex()
}

// unfollow lets an op leave without some of the files that it follows.
func (l *Log) unfollow(p *Op, which func(fabric.Ino) bool) {
	kept := p.Rule.Follows[:0:0]
	for _, v := range p.Rule.Follows {
		if !which(v.Ino) {
			kept = append(kept, v)
			continue
		}
		l.followers[v.Ino] = slices.DeleteFunc(l.followers[v.Ino], func(seq uint64) bool { return seq == p.seq })
		if len(l.followers[v.Ino]) == 0 {
			delete(l.followers, v.Ino)
		}
	}
	p.Rule.Follows = kept
}

// leavingInOrder returns how many of the oldest ops have left, or are among some sorted ones that are leaving.
func (l *Log) leavingInOrder(leaving []uint64) int {
	for i := range l.ops {
		if _, leaves := slices.BinarySearch(leaving, l.ops[i].seq); !leaves && !l.ops[i].left {
			return i
		}
	}
	return len(l.ops)
}

// Len returns how many ops the hub lacks.
func (l *Log) Len() int { return l.count }

// Oldest returns the oldest op that the hub lacks, or nil. The caller must not change or keep it.
func (l *Log) Oldest() *Op {
	if len(l.ops) == 0 {
		return nil
	}
	return &l.ops[0]
}

// Bytes returns the size of the ops that the journal has to keep.
func (l *Log) Bytes() int { return l.bytes }

// LastOf returns the newest queued op that touches an inode, or 0.
func (l *Log) LastOf(ino fabric.Ino) uint64 { return l.lastOf[ino] }

// Inodes returns the inodes that queued ops touch, in any order.
func (l *Log) Inodes() iter.Seq[fabric.Ino] { return maps.Keys(l.lastOf) }

// Unjournaled returns the queued op that the journal lacks, or 0. Nothing that relies on that op may be journaled.
func (l *Log) Unjournaled() uint64 {
	if p := l.queued(l.tail()); p != nil && p.journaling != journaled {
		return p.seq
	}
	return 0
}

// FirstFollower returns the oldest op that follows a file, or 0.
func (l *Log) FirstFollower(ino fabric.Ino) uint64 {
	if all := l.followers[ino]; len(all) > 0 {
		return all[0]
	}
	return 0
}

// Followers returns the ops that follow a file.
func (l *Log) Followers(ino fabric.Ino) Point { return slices.Clone(l.followers[ino]) }

// Work is raised when there may be something to send.
func (l *Log) Work() env.Signal { return l.work }

// Wake raises Work.
func (l *Log) Wake() { l.work.Raise() }
