package spoke

import (
	"fmt"
	"time"

	"github.com/spokefs/spokefs/cache/journal"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
)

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
		b, rest := df.nextBatchLocked(ss)
		ops := append(df.beginBatchLocked(ss, &b), df.requestsLocked(ss)...)
		df.mu.Unlock()
		if len(ops) == 0 {
			df.waitForWork(ss, rest)
			continue
		}
		if err := df.sendBatch(ss, &b, ops); err == nil {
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

// hurryEvery is how often a bundle of uploads leaves while somebody waits for the deferred ops that follow them.
const hurryEvery = 20 * time.Millisecond

// nextBatchLocked returns the deferred ops of the next command. If there is nothing to send, rest is the time after which to look
// again, or 0 to wait for a wake-up.
func (df *deferrer) nextBatchLocked(ss *session) (b batch, rest time.Duration) {
	q := &df.deferred
	if len(q.ops)+len(df.markers.byIno)+len(df.delegated)+len(df.inodeQuota) > 0 {
		rest = idleCheckEvery
	}
	if len(q.ops) == 0 || ss != df.sess {
		return b, rest
	}
	if left := df.cfg.Linger/20 - df.deps.Boot().Sub(q.ops[0].since); left > 0 && q.awaited <= q.done {
		return b, min(rest, left)
	}
	b = df.longestBatchLocked(ss)
	if b.steps < len(q.ops) && q.awaited >= q.ops[b.steps].seq && len(q.waiting) > 0 {
		df.flusher.batcher.Flush()
		rest = hurryEvery
	}
	return b, rest
}

// requestsLocked returns the ops about markers and reservations that are due.
func (df *deferrer) requestsLocked(ss *session) []namespace.Op {
	ops := append(df.markers.requestsLocked(ss), df.inodeQuota.requests(&df.cfg, df.deps.Boot())...)
	if ss.inoRange.wanted {
		ops = append(ops, &namespace.Allot{})
	}
	return ops
}

func (df *deferrer) sendBatch(ss *session, b *batch, ops []namespace.Op) error {
	var res namespace.Result
	err := df.markers.syncJournalBefore(ops)
	if err == nil {
		res, err = df.commands.apply(ss, nil, ss.command(deferredSlot, ops))
	}
	df.mu.Lock()
	defer df.mu.Unlock()
	defer df.broadcastLocked()
	df.finishBatchLocked(ss, b, res.Ops, err)
	if err != nil {
		if ss.ctx.Err() == nil && !sessionLost(err) {
			df.deferred.err = fmt.Errorf("spoke: reintegrate: %w", err)
			for _, p := range df.staged {
				df.unstageLocked(p, df.deferred.err)
			}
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
			if r.Code == fabric.OK {
				df.dequeueLocked(len(op.Steps))
			} else if r.Code != fabric.Unavailable { // which means that a publish or a promise has failed
				err = r.Code
			}
		case *namespace.MarkDirty:
			df.markers.applySetLocked(ss, op.Inos, r.Code == fabric.OK)
		case *namespace.MarkClean:
			df.markers.applyClearedLocked(ss, op.Inos)
			df.handleUndoLocked(ss, r)
		case *namespace.KeepMarks:
			df.markers.applySweptLocked(ss, op)
			df.handleUndoLocked(ss, r)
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
	return err
}

// dequeueLocked removes the oldest n ops from the queue and the journal.
func (df *deferrer) dequeueLocked(n int) {
	q := &df.deferred
	if n < len(q.ops) && q.ops[n].skip {
		df.skipFromLocked(q.ops[n].seq) // the note must outlast the ops that leave
	}
	// If this record is lost, a replay sends the ops again and the hub recognizes them.
	df.journal.Append(journal.Record{Type: journal.Published, Seq: q.ops[n-1].seq}, nil)
	for _, p := range q.ops[:n] {
		df.releaseRecord(p.place)
		if p.quota != nil {
			p.quota.unsent--
		}
	}
	q.pop(n)
	df.flusher.wake() // files may have been waiting for their names to reach the hub
}
