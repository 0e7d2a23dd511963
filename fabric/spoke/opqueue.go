package spoke

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spokefs/spokefs/cache/journal"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// opQueue holds, in order, the deferred ops that the hub does not have yet. The cache already reflects them, so the hub
// is behind this node. Three rules hide that:
//   - Every request to the hub waits for the ops before it (a publish only for those of its file).
//   - W is given back only after them.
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
	err         error  // why the hub refused the last batch
	conflicts   int    // ops so far that the hub parked or skipped

	kick chan struct{} // wakes runReintegration; capacity 1
}

// queuedOp is a deferred op and its place in the journal.
type queuedOp struct {
	namespace.DeferredOp
	record
	bytes int
	since fabric.Instant
	quota *inodeReservation // the reservation that its new inode came from, if any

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
	b.tail = p.seq
	for _, ino := range p.inodes() {
		b.lastOf[ino] = p.seq
	}
	if len(b.ops) == 1 {
		b.wake()
	}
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

// runReintegration sends deferred ops and marker changes to the hub, one command at a time to keep them in order. The
// next session sends whatever a lost one has left.
func (df *deferrer) runReintegration() {
	var pause time.Duration
	for df.ctx.Err() == nil {
		ss, err := df.session(df.ctx)
		if err != nil {
			return
		}
		df.mu.Lock()
		df.releaseIdleLocked(ss)
		ops, rest := df.nextBatchLocked(ss)
		df.mu.Unlock()
		if len(ops) == 0 {
			df.waitForWork(ss, rest)
			continue
		}
		if err := df.sendBatch(ss, ops); err == nil {
			pause = 0
		} else if backoff(ss.ctx, &pause) {
			df.deps.Slog.Warn("sending deferred operations failed; will retry", "err", err)
		}
	}
}

// waitForWork waits for a wake-up, or for d unless d is 0.
func (df *deferrer) waitForWork(ss *session, d time.Duration) {
	var due <-chan time.Time
	if d > 0 {
		due = time.After(d)
	}
	select {
	case <-due:
	case <-df.deferred.kick:
	case <-ss.ctx.Done():
	}
}

// batchBytes limits the deferred ops in a batch. Together with the marker ops this stays far below
// namespace.MaxCommand.
const batchBytes = 256 << 10

// nextBatchLocked returns the ops of the next command. If there are none, rest is the time after which to look again,
// or 0 to wait for a wake-up.
func (df *deferrer) nextBatchLocked(ss *session) (ops []namespace.Op, rest time.Duration) {
	b := &df.deferred
	if len(b.ops)+len(df.markers.byIno)+len(df.delegated)+len(df.inodeQuota) > 0 {
		rest = idleCheckEvery
	}
	if len(b.ops) > 0 {
		left := df.cfg.Linger/20 - df.deps.Boot().Sub(b.ops[0].since)
		if rest = min(rest, left); left <= 0 || b.awaited > b.done {
			op := &namespace.Reintegrate{}
			for i, bytes := 0, 0; i < min(len(b.ops), namespace.MaxSteps) && bytes < batchBytes; i++ {
				op.Steps = append(op.Steps, b.ops[i].inSession(ss))
				bytes += b.ops[i].bytes
			}
			ops = append(ops, op)
		}
	}
	ops = append(ops, df.markers.requestsLocked(ss)...)
	ops = append(ops, df.inodeQuota.requests(&df.cfg, df.deps.Boot())...)
	if ss.inoRange.wanted {
		ops = append(ops, &namespace.Allot{})
	}
	return ops, rest
}

func (df *deferrer) sendBatch(ss *session, ops []namespace.Op) error {
	df.mu.Lock()
	early := df.takeEarlyLocked(ss, ops)
	df.mu.Unlock()
	for _, p := range early {
		ops = append(ops, p.op)
	}
	var res namespace.Result
	err := df.markers.syncJournalBefore(ops)
	if err == nil {
		res, err = df.commands.apply(ss, nil, ss.command(deferredSlot, ops))
	}
	df.mu.Lock()
	defer df.mu.Unlock()
	defer df.broadcastLocked()
	df.finishEarlyLocked(early, res, err)
	if err != nil {
		if ss.ctx.Err() == nil && !sessionLost(err) {
			df.deferred.err = fmt.Errorf("spoke: reintegrate: %w", err)
		}
		return err
	}
	df.deferred.err = nil
	for i, op := range ops {
		switch r := &res.Ops[i]; op := op.(type) {
		case *namespace.Reintegrate:
			if r.Number > 0 {
				df.handleConflictsLocked(ss, int(r.Number))
			}
			df.dequeueLocked(len(op.Steps))
		case *namespace.MarkDirty:
			df.markers.applySetLocked(ss, op.Inos, r.Code == fabric.OK)
		case *namespace.MarkClean:
			df.markers.applyClearedLocked(ss, op.Inos)
		case *namespace.KeepMarks:
			df.markers.applySweptLocked(ss, op)
		case *namespace.ReserveInodes:
			df.inodeQuota.applyReply(ss, op, r.Credit)
		case *namespace.Allot:
			ss.inoRange.wanted = false
			if r.Code == fabric.OK {
				ss.inoRange.next = r.Number
				ss.inoRange.left = namespace.Allotment
			}
		}
	}
	return nil
}

// dequeueLocked removes the oldest n ops from the queue and the journal.
func (df *deferrer) dequeueLocked(n int) {
	b := &df.deferred
	b.done = b.ops[n-1].seq
	// If this record is lost, a replay sends the ops again and the hub recognizes them.
	df.journal.Append(journal.Record{Type: journal.Published, Seq: b.done}, nil)
	for i := range n {
		p := &b.ops[i]
		df.releaseRecord(p.place)
		b.bytes -= p.bytes
		if p.quota != nil {
			p.quota.unsent--
		}
		for _, ino := range p.inodes() {
			if b.lastOf[ino] == p.seq {
				delete(b.lastOf, ino)
			}
		}
	}
	b.ops = slices.Delete(b.ops, 0, n)
	df.flusher.wake() // files may have been waiting for their names to reach the hub
}

// handleConflictsLocked records that the hub parked or skipped deferred ops of a lost session. The hub does not say
// which, and later ops may depend on them, so the next Sync of anything that the queue touches fails.
func (df *deferrer) handleConflictsLocked(ss *session, count int) {
	df.deps.Slog.Warn("deferred operations conflict with another site's changes; parked new names and skipped the rest",
		"changes", count, "in", namespace.ParkName)
	df.deferred.conflicts += count
	df.verifier++
	for ino := range df.deferred.lastOf {
		if n := df.meta.inodes[ino]; n != nil {
			n.parks++
			n.conflict = n.state.Type == fabric.TypeDir
		}
	}
	df.meta.forgetAll()
	df.workers.Go(func() { df.observers.invalidateAll(ss.ctx) })
}

// replayDeferredOp queues a deferred op from the journal of an earlier process.
func (df *deferrer) replayDeferredOp(r journal.Record, place journal.Place) error {
	data := make([]byte, r.Len)
	if err := df.journal.ReadAt(place, data, 0); err != nil {
		return err
	}
	step, err := namespace.DecodeStep(data)
	if err != nil {
		return fmt.Errorf("record %d: %w", r.Seq, err)
	}
	step.Open = false // a dead process has no open files
	df.mu.Lock()
	defer df.mu.Unlock()
	df.deferred.push(queuedOp{DeferredOp: step, record: record{r.Seq, place}, bytes: len(data), lockedIn: r.LockedIn, history: r.History})
	return nil
}
