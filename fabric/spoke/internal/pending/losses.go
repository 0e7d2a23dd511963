package pending

import (
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/jobs"
	"github.com/spokefs/spokefs/fabric/spoke/internal/oplog"
)

// Losses sees to it that no loss is silent: whatever is parked, skipped or dropped stops the jobs that may rely on it, and takes
// their queued ops with it. See "Returning nodes" and "Stopped jobs" in docs/internals/write-order.md.
type Losses struct {
	*node
	files *Files
	jobs  *jobs.Table

	verifier  uint64 // see Verifier; it starts at the wall clock's time, so that a restart changes it too
	parked    int    // files so far
	conflicts int    // ops so far that the hub parked or skipped
	restored  bool   // the hub has gone back in time, and may have undo logs from before that
}

// Verifier returns a number that changes whenever unsynced writes may have been lost.
func (ls *Losses) Verifier() uint64 { return ls.verifier }

// Conflicts returns how many deferred ops the hub has parked or skipped so far.
func (ls *Losses) Conflicts() int { return ls.conflicts }

// spread implements oplog.Jobs for one loss.
type spread struct {
	losses *Losses
	saves  []jobs.Save     // that have lost something
	queues map[uint64]bool // with a skipped op
}

func (ls *Losses) newSpread() *spread { return &spread{losses: ls, queues: map[uint64]bool{}} }

// changeIn describes a change that a user has made in a directory. j may be nil.
func (ls *Losses) changeIn(dir fabric.Ino, uid uint32, j *jobs.Job, at fabric.Instant) jobs.Change {
	c := jobs.Change{Job: j, UID: uid, Dir: dir, Parent: ls.names.LastDir(dir), At: at}
	for up := c.Parent; up != 0 && !slices.Contains(c.Above, up); up = ls.names.LastDir(up) {
		c.Above = append(c.Above, up)
	}
	return c
}

// add records that such a change is lost.
func (s *spread) add(dir fabric.Ino, uid uint32, j *jobs.Job, at fabric.Instant) {
	save := s.losses.jobs.Lose(s.losses.changeIn(dir, uid, j, at))
	includes := func(known jobs.Save) bool {
		return known.UID == save.UID && known.Since <= save.Since && slices.Equal(known.Dirs, save.Dirs)
	}
	if !slices.ContainsFunc(s.saves, includes) {
		s.saves = append(s.saves, save)
	}
}

func (s *spread) Affected(p *oplog.Op) bool {
	return p.Job.Err() != nil || s.losses.mayRely(p, s.saves...)
}

// mayRely reports whether an op may rely on a change in one of some saves.
func (ls *Losses) mayRely(p *oplog.Op, saves ...jobs.Save) bool {
	mayBePartOfSave := p.Job == nil || ls.jobs.IsPartOf(p.Job, saves...)
	if mayBePartOfSave {
		return true
	}
	return p.Destroys() && !p.Job.HasOwnFiles() // as with rm after cp
}

func (s *spread) Skipped(p *oplog.Op) {
	s.losses.jobs.Stop(p.Job)
	touched := namespace.FootprintOf(p.Op)
	for _, e := range touched.Entries {
		s.add(e.Dir, touched.Who.UID, p.Job, p.Since)
	}
	if !s.queues[p.Rule.Queue] {
		s.queues[p.Rule.Queue] = true
		s.losses.closed.LoseOps(p.Rule.Queue, p.Seq())
	}
}

// skipOps skips the ops for which isLost is true, and those that may rely on them.
func (ls *Losses) skipOps(isLost func(*oplog.Op) bool) {
	ls.ops.Skip(oplog.Loss{Direct: isLost}, ls.newSpread())
}

func (ls *Losses) inheritOps() {
	ls.ops.Skip(ls.ops.Inherit(ls.sess.Tag, ls.sess.History), ls.newSpread())
}

// LoseFile stops the jobs and the changes that rely on a file, because its writes will not be published in their place.
func (ls *Losses) LoseFile(ino fabric.Ino) {
	closers := ls.closed.LoseFile(ino)
	spread := ls.newSpread()
	loss, isNews := ls.files.followed(ino).Lose()
	if !isNews { // a flush that is refused again and again must not stop the jobs that come to clean up
		ls.ops.Skip(oplog.Loss{File: ino}, spread)
		return
	}
	dir := ls.names.LastDir(ino)
	for _, j := range loss.Jobs {
		spread.add(dir, j.Writer.UID, j, loss.Since)
	}
	for _, who := range closers {
		if !slices.ContainsFunc(loss.Jobs, func(j *jobs.Job) bool { return j.Writer == who }) {
			spread.add(dir, who.UID, nil, loss.Since)
		}
	}
	if len(loss.Jobs)+len(closers) == 0 {
		spread.add(dir, loss.Owner, nil, loss.Since)
	}
	if ls.markers.IsPromised(ino) { // the hub will undo all that has followed the promise
		for _, who := range closers {
			ls.jobs.LoseSince(who, loss.Since)
		}
	}
	madeAfterWrite := func(p *oplog.Op) bool { return p.Since >= loss.Since && slices.Contains(loss.Jobs, p.Job) }
	ls.ops.Skip(oplog.Loss{File: ino, Direct: madeAfterWrite}, spread)
}

// NoteParked records that the hub has a file's unpublished content under another name.
func (ls *Losses) NoteParked(ino fabric.Ino) {
	ls.LoseFile(ino) // again, for the changes that have begun during the upload
	ls.parked++
	ls.verifier++
	delete(ls.files.unpublished, ino)
	if n := ls.names.Known(ino); n != nil {
		n.Invalidate()
		n.File = nil
		n.Parks++
	}
	ls.FenceOpens(ino)
}

// FenceOpens makes the present opens of a file take no more writes.
func (ls *Losses) FenceOpens(ino fabric.Ino) {
	if n := ls.names.Known(ino); n != nil {
		n.Fences++
	}
}

// NoteConflicts records the changes of this node that the hub has parked, skipped or undone during a batch, and returns their
// number. If there are any, it drops all cached names.
func (ls *Losses) NoteConflicts(b *Batch, results []namespace.OpResult) (count int) {
	undone := 0
	for i, op := range b.Ops {
		switch op.(type) {
		case *namespace.Reintegrate:
			count += int(results[i].Number)
		case *namespace.Queues:
			ls.skipConflict(b, &results[i])
		case *namespace.MarkClean, *namespace.KeepMarks:
			undone += int(results[i].Credit)
		}
	}
	if undone > 0 {
		ls.noteUndo()
	}
	count += undone
	if count == 0 {
		return 0
	}
	ls.conflicts += count
	ls.verifier++
	for p := range ls.ops.From(0) {
		if p.Skip {
			ls.failNextSync(p.Inodes())
		}
	}
	ls.names.ForgetAll()
	return count
}

func (ls *Losses) failNextSync(inos []fabric.Ino) {
	for _, ino := range inos {
		if n := ls.names.Known(ino); n != nil {
			n.Parks++
			n.Conflict = n.IsDir()
		}
	}
}

// skipConflict handles a batch that the hub has refused because of one of its ops. r is the result of its Queues.
func (ls *Losses) skipConflict(b *Batch, r *namespace.OpResult) {
	if r.Number == 0 || r.Number > uint64(len(b.Steps)) {
		return
	}
	if r.Attr.Ino == 0 {
		seq := b.Steps[r.Number-1]
		ls.ops.Skip(oplog.Loss{First: seq, Direct: func(p *oplog.Op) bool { return p.Seq() == seq }}, ls.newSpread())
		return
	}
	// Another node has changed a file. It may be a shard of the checkpoint that its owner's late ops complete.
	ls.ops.Know(r.Attr.Ino)
	dir := ls.names.LastDir(r.Attr.Ino)
	ls.skipOps(func(p *oplog.Op) bool {
		if !p.Late() || namespace.FootprintOf(p.Op).Who.UID != r.Attr.UID {
			return false
		}
		save := ls.jobs.SaveOf(ls.changeIn(dir, r.Attr.UID, nil, p.Since))
		return dir == 0 || ls.jobs.HasWritten(p.Job, r.Attr.Ino) || ls.mayRely(p, save)
	})
}

// noteUndo records that the hub has undone a log because this node has cleared a marker. Usually the log's jobs were stopped
// when its file was lost. But a restore brings back logs of which the node no longer knows the writer or the start.
func (ls *Losses) noteUndo() {
	if ls.restored {
		for _, who := range ls.closed.Undoable() {
			ls.jobs.LoseSince(who, 0)
		}
	}
	ls.closed.LoseOps(0, 0)
	ls.skipOps(func(p *oplog.Op) bool {
		mayBeStopped := p.Job == nil || p.Job.Err() != nil
		return p.Rule.UndoLog != 0 && mayBeStopped
	})
}
