package spoke

import (
	"context"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/order"
)

// opQueue holds, in order, the deferred ops that the hub does not have yet. The cache already reflects them, so the hub
// is behind this node. Three rules hide that:
//   - A request to the hub waits for the ops before it, except for unrelated ones that wait for an upload.
//   - W is given back only after them, with the same exception.
//   - No op is deferred if it touches something that a command in flight may change.
//
// Spoke.mu guards it.
type opQueue struct {
	ops   []queuedOp
	bytes int
	// lastOf is the newest queued op of each inode. Ops are identified by their journal sequence number.
	lastOf      map[fabric.Ino]uint64
	tail        uint64 // the newest op
	done        uint64 // the newest that the hub has
	awaited     uint64 // the newest that a caller waits for
	unprotected uint64 // the newest that dirty markers do not protect from other nodes
	inherited   uint64 // the newest that an earlier session or process has left
	err         error  // why the hub refused the last batch
	conflicts   int    // ops so far that the hub parked or skipped

	followers map[fabric.Ino][]uint64 // the ops that follow each file
	waiting   []uint64                // for each op that may wait for an upload, the op before it
	tied      span                    // the newest ops that must share a batch

	kick chan struct{} // wakes runReintegration; capacity 1
}

// span is a range of ops.
type span struct{ first, last uint64 }

// queuedOp is a deferred op and its place in the journal.
type queuedOp struct {
	namespace.DeferredOp
	record
	bytes int
	since fabric.Instant
	quota *inodeReservation // the reservation that its new inode came from, if any
	rule  order.Rule
	skip  bool // see skipFromLocked

	lockedIn uint32 // as in journal.Record
	history  uint64 // likewise
}

// inodes returns the inodes that the op touches or creates.
func (p *queuedOp) inodes() []fabric.Ino {
	all := namespace.Subjects(p.Op)
	if ino := p.Made(); ino != 0 {
		all = append(all, ino)
	}
	return all
}

func (b *opQueue) push(p queuedOp) {
	b.ops = append(b.ops, p)
	b.bytes += p.bytes
	if p.rule.Waits() {
		b.waiting = append(b.waiting, b.tail)
	}
	for _, v := range p.rule.Follows {
		b.followers[v.Ino] = append(b.followers[v.Ino], p.seq)
	}
	b.tail = p.seq
	for _, ino := range p.inodes() {
		b.lastOf[ino] = p.seq
	}
	if len(b.ops) == 1 {
		b.wake()
	}
}

// pop removes the oldest n ops.
func (b *opQueue) pop(n int) {
	for i := range n {
		p := &b.ops[i]
		b.done = p.seq
		b.bytes -= p.bytes
		if p.rule.Waits() {
			b.waiting = b.waiting[1:]
		}
		for _, v := range p.rule.Follows {
			if b.followers[v.Ino] = b.followers[v.Ino][1:]; len(b.followers[v.Ino]) == 0 {
				delete(b.followers, v.Ino)
			}
		}
		for _, ino := range p.inodes() {
			if b.lastOf[ino] == p.seq {
				delete(b.lastOf, ino)
			}
		}
	}
	b.ops = slices.Delete(b.ops, 0, n)
}

// unhindered returns the newest op that no upload holds up.
func (b *opQueue) unhindered() uint64 {
	if len(b.waiting) > 0 {
		return b.waiting[0]
	}
	return b.tail
}

// lastFollower returns the newest op that follows a file, or 0.
func (b *opQueue) lastFollower(ino fabric.Ino) uint64 {
	if all := b.followers[ino]; len(all) > 0 {
		return all[len(all)-1]
	}
	return 0
}

// tie returns the oldest op with which a new op on some inodes would have to share a batch, or 0. A file's publish comes after all
// of the file's own ops, and before the ops that follow the file. ok is false if the batch could become too large.
func (b *opQueue) tie(inos []fabric.Ino) (first uint64, ok bool) {
	for _, ino := range inos {
		if all := b.followers[ino]; len(all) > 0 && (first == 0 || all[0] < first) {
			first = all[0]
		}
	}
	switch {
	case first == 0:
		return 0, true
	case first < b.tied.first:
		return first, false
	case first <= b.tied.last:
		first = b.tied.first
	}
	return first, len(b.ops) <= maxTied || first >= b.ops[len(b.ops)-maxTied].seq
}

func (b *opQueue) wake() {
	select {
	case b.kick <- struct{}{}:
	default:
	}
}

// expedite makes the ops up to seq leave without lingering.
func (b *opQueue) expedite(seq uint64) {
	if seq > max(b.awaited, b.done) {
		b.awaited = seq
		b.wake()
	}
}

// awaitDeferredLocked waits until the hub has the deferred ops up to seq. It releases s.mu while it waits.
func (s *coherentState) awaitDeferredLocked(ctx context.Context, seq uint64) error {
	b := &s.deferred
	b.expedite(seq)
	if err := s.awaitLocked(ctx, func() bool { return b.done >= seq || b.err != nil }); err != nil || b.done >= seq {
		return err
	}
	return b.err
}

// awaitDeferred waits until the hub has all ops that were deferred before the call.
func (s *coherentState) awaitDeferred(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.awaitDeferredLocked(ctx, s.deferred.tail)
}

// awaitDeferredUpTo is awaitDeferredLocked for a caller without s.mu.
func (s *coherentState) awaitDeferredUpTo(ctx context.Context, seq uint64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.awaitDeferredLocked(ctx, seq)
}

// bytesBeforeLocked returns how much is left to send before the hub has the deferred ops up to seq.
func (s *coherentState) bytesBeforeLocked(seq uint64) (left int64) {
	for i := 0; i < len(s.deferred.ops) && s.deferred.ops[i].seq <= seq; i++ {
		p := &s.deferred.ops[i]
		left += int64(p.bytes)
		for _, v := range p.rule.Follows {
			if n := s.dirty[v.Ino]; n != nil && p.rule.Waits() {
				left += n.file.bytesLeft()
			}
		}
	}
	return left
}
