package pending

import (
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/jobs"
	"github.com/spokefs/spokefs/fabric/spoke/internal/oplog"
	"github.com/spokefs/spokefs/fabric/spoke/internal/order"
)

// Questions is what a node must ask the hub after a lost session, to learn whether a running job has lost something.
type Questions struct {
	// Promised has the oldest promised file of each writer. If the hub no longer has its marker, the loss has been accepted.
	Promised map[order.Writer]PromisedFile
	// Witnesses count if the hub has gone back in time.
	Witnesses map[jobs.Witness][]*jobs.Job
	LastHeard fabric.Time // by the hub's clock: the end of the lease, or the loss of the session if that came first
}

// PromisedFile is a file whose publish the hub waits for.
type PromisedFile struct {
	Ino   fabric.Ino
	Since fabric.Instant // when it was written
}

// LoseSession must come between a lost session and the next one.
func (ls *Losses) LoseSession() Questions {
	ls.verifier++
	ls.restored = ls.restored && (ls.markers.Len() > 0 || ls.markers.IsSweeping())
	now := ls.env.Now()
	q := Questions{Promised: map[order.Writer]PromisedFile{}, Witnesses: ls.jobs.Witnesses()}
	q.LastHeard = ls.clock.Next() - fabric.Time(max(0, now.Sub(ls.sess.Rights.Until())))
	for w := range q.Witnesses {
		if ls.files.Has(w.Ino) { // recovery publishes or parks it
			delete(q.Witnesses, w)
		}
	}
	for _, who := range ls.jobs.Writers() {
		for _, v := range slices.Backward(ls.closed.Pending(who, 0)) {
			if n := ls.files.unpublished[v.Ino]; n != nil && ls.markers.IsPromised(v.Ino) {
				q.Promised[who] = PromisedFile{v.Ino, now.Add(-n.File.DirtyFor(now))}
			}
		}
	}
	return q
}

// NoteRestore records that the hub has begun a new history. Dirty files are not flushed until they are reconciled.
func (ls *Losses) NoteRestore(restored namespace.Info) {
	ls.restored = true
	ls.closed.LoseOps(0, 0)
	ls.names.ForgetVersions()
	for _, n := range ls.files.unpublished {
		n.File.NoteRestore()
	}
	if !restored.ReadOnly {
		ls.markers.BeginSweep(restored.History)
	}
}

// LoseUndoLog records that the hub has undone what a writer has changed after it wrote a file.
func (ls *Losses) LoseUndoLog(who order.Writer, file PromisedFile) {
	ls.jobs.LoseSince(who, file.Since)
	ls.newSpread().add(ls.names.LastDir(file.Ino), who.UID, nil, file.Since)
	ls.skipOps(func(p *oplog.Op) bool { return p.Rule.UndoLog == who.ID() })
}

// LoseChange records that a restored hub may lack a job's change.
func (ls *Losses) LoseChange(j *jobs.Job, w jobs.Witness) {
	dir := w.Ino
	if !w.IsDir {
		dir = ls.names.LastDir(w.Ino)
	}
	ls.jobs.StopEverywhere(j) // it may have lost earlier changes too
	ls.newSpread().add(dir, j.Writer.UID, j, ls.env.Now())
}
