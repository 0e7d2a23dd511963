package spoke

import (
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// Each deferred op may rely on all that came before it. Once something is lost, the hub therefore parks the new names of the
// remaining ops, and skips their renames and removals. See "Returning nodes" in docs/internals/write-order.md.

// skipNote is the journal's note on the first op that is skipped.
const skipNote = "skip"

// skipFromLocked marks the queued ops from the journal record seq on as skipped.
func (s *coherentState) skipFromLocked(seq uint64) {
	q := &s.deferred
	first := slices.IndexFunc(q.ops, func(p queuedOp) bool { return p.seq >= seq })
	if first < 0 {
		return
	}
	for i := first; i < len(q.ops); i++ {
		q.ops[i].skip = true
	}
	_ = s.journal.Annotate(q.ops[first].seq, []byte(skipNote)) // on a full disk, the record of the loss is missing too
	s.closed.LoseOps(seq)
	q.wake()
}

// loseFileLocked stops the changes that follow a file, because its writes will not be published in their place.
func (s *coherentState) loseFileLocked(ino fabric.Ino) {
	s.closed.LoseFile(ino)
	if followers := s.deferred.followers[ino]; len(followers) > 0 {
		s.skipFromLocked(followers[0])
	}
}

func (s *coherentState) loseFile(ino fabric.Ino) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.loseFileLocked(ino)
}

// inheritOpsLocked hands the queued ops to a new session. It skips them from the first that has outlived its lock or the
// hub's history.
func (s *coherentState) inheritOpsLocked(ss *session) {
	q := &s.deferred
	q.unprotected = q.tail
	q.inherited = q.tail
	first := slices.IndexFunc(q.ops, func(p queuedOp) bool {
		return p.skip || p.outlivedLock(ss) || p.history != 0 && p.history != ss.link.Info.History
	})
	if first >= 0 {
		s.skipFromLocked(q.ops[first].seq)
	}
}

func (p *queuedOp) outlivedLock(ss *session) bool {
	return p.lockedIn != 0 && p.lockedIn != ss.tag() && !p.Marked
}

// inSession returns the op as a session sends it. A hub that is not ordered cannot be told to skip an op, so the op is made to
// conflict instead.
func (p *queuedOp) inSession(ss *session, ordered bool) namespace.DeferredOp {
	step := p.DeferredOp
	if _, ok := step.Op.(*namespace.SetAttr); ok && p.outlivedLock(ss) {
		step.Base = 0 // no inode has this version
	}
	if !p.skip || ordered {
		return step
	}
	nowhere := fabric.Ino(step.Number) // no inode has this number before the op
	switch op := step.Op.(type) {
	case *namespace.Make:
		changed := *op
		changed.Dir = nowhere
		step.Op = &changed
	case *namespace.Link:
		changed := *op
		changed.Dir = nowhere
		step.Op = &changed
	case *namespace.Rename:
		changed := *op
		changed.From = nowhere
		step.Op = &changed
	case *namespace.Remove:
		changed := *op
		changed.Dir = nowhere
		step.Op = &changed
	}
	return step
}

// handleConflictsLocked records that the hub has parked, skipped or undone changes of this node. The hub does not say which, so
// the next Sync of anything that the queue touches fails.
func (df *deferrer) handleConflictsLocked(ss *session, count int) {
	df.deps.Slog.Warn("deferred operations conflict, or follow lost changes; parked new names and skipped the rest",
		"changes", count, "in", namespace.ParkName)
	df.deferred.conflicts += count
	df.verifier++
	df.skipFromLocked(df.deferred.done + 1)
	for ino := range df.deferred.lastOf {
		if n := df.meta.inodes[ino]; n != nil {
			n.parks++
			n.conflict = n.state.Type == fabric.TypeDir
		}
	}
	df.meta.forgetAll()
	df.workers.Go(func() { df.observers.invalidateAll(ss.ctx) })
}

// handleUndoLocked takes the result of an op that clears dirty markers.
func (df *deferrer) handleUndoLocked(ss *session, r *namespace.OpResult) {
	if undone := int(r.Credit); undone > 0 {
		df.closed.LoseOps(0)
		df.handleConflictsLocked(ss, undone)
	}
}
