// Package journaling writes the records that keep a spoke's journal in step with its memory.
//
// The invariant: a replay never finds a change without what it relies on. Deferred ops reach the journal in the order of the
// queue, and the note that ops are skipped comes before the record of the loss. Nothing here runs under the lock of the metadata
// cache, so a disk that hangs stops no cached read.
package journaling

import (
	"cmp"
	"context"
	"time"

	"github.com/spokefs/spokefs/cache/journal"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/dirty"
	"github.com/spokefs/spokefs/fabric/spoke/internal/env"
	"github.com/spokefs/spokefs/fabric/spoke/internal/meta"
	"github.com/spokefs/spokefs/fabric/spoke/internal/oplog"
	"github.com/spokefs/spokefs/internal/retry"
)

// Journal is a spoke's journal. It is safe for concurrent use.
type Journal struct {
	*journal.Journal
	*env.Env
	meta *meta.Cache
	// syncCopy, if not nil, is spoke.Mirror.Sync.
	syncCopy func(context.Context) (enough bool, err error)

	ops        env.Latch    // held from a change of the queue until the journal has it; taken before the metadata cache's lock
	noted      []oplog.Note // the latest notes on ops; guarded by ops
	trimWanted env.Signal   // wakes RunTrimmer
}

// New wraps a journal. syncCopy is nil if it has no second copy.
func New(e *env.Env, j *journal.Journal, m *meta.Cache, syncCopy func(context.Context) (bool, error)) *Journal {
	return &Journal{Journal: j, Env: e, meta: m, syncCopy: syncCopy, trimWanted: env.NewSignal()}
}

// awaitedDisk is what the node's status says about a call that hangs in the journal.
const awaitedDisk = "the journal's disk"

// Append is journal.Journal.Append, and records the wait.
func (j *Journal) Append(r journal.Record, data []byte) (journal.Place, uint64, error) {
	defer j.Waits.Begin(awaitedDisk).End()
	return j.Journal.Append(r, data)
}

// AppendOrOverflow is journal.Journal.AppendOrOverflow, and records the wait.
func (j *Journal) AppendOrOverflow(r journal.Record, data []byte) (journal.Place, uint64, error) {
	defer j.Waits.Begin(awaitedDisk).End()
	return j.Journal.AppendOrOverflow(r, data)
}

// SyncWithCopy syncs the journal, and its copy meanwhile. enough reports whether the journal is then as durable as the
// operator has asked for.
func (j *Journal) SyncWithCopy(ctx context.Context) (enough bool, err error) {
	defer j.Waits.Begin(awaitedDisk + ", or the node with its copy").End()
	if j.syncCopy == nil {
		return true, j.Sync()
	}
	local := make(chan error, 1)
	go func() { local <- j.Sync() }()
	enough, err = j.syncCopy(ctx)
	return enough, cmp.Or(<-local, err)
}

// SyncCopy syncs only the second copy, which must exist.
func (j *Journal) SyncCopy(ctx context.Context) (enough bool, err error) { return j.syncCopy(ctx) }

// SyncBefore syncs the journal and its copy if the hub must not get ahead of them by some ops.
func (j *Journal) SyncBefore(ops []namespace.Op) error {
	if !j.meta.NeedsJournalSync(ops) {
		return nil
	}
	_, err := j.SyncWithCopy(j.Ctx)
	return err
}

// WriteNote returns once the journal has a file's latest note. If the disk is full, a replay has only the version numbers.
func (j *Journal) WriteNote(f *dirty.File) {
	f.WriteNote(func(seq uint64, note []byte) { _ = j.Annotate(seq, note) })
}

// NoteVersions journals meta.Aftermath.Versions. If such a record is lost, a replay compares the content or parks it.
func (j *Journal) NoteVersions(versions []*fabric.Attr) {
	for _, a := range versions {
		j.Append(journal.Record{Type: journal.Published, Ino: a.Ino, Base: a.Iver}, nil)
	}
}

// NotePublished records that the hub has the oldest count of some recovered writes in an inode, and removes them from u. Whichever
// of its records a crash or a full disk lets through, the next replay comes to the same result.
func (j *Journal) NotePublished(u *dirty.Recovered, count int, there *namespace.Inode) {
	seq := u.Records[count-1].Seq
	published := u.DropPublished(count, there, j.History.Load())
	if len(u.Records) > 0 {
		_ = j.Annotate(u.Records[0].Seq, u.Note.Encode())
	}
	j.Append(journal.Record{Type: journal.Published, Ino: u.Ino, Base: there.Iver, Seq: seq}, nil)
	j.Free(published...)
}

// Discard drops a file's records up to seq, which will never be published.
func (j *Journal) Discard(ino fabric.Ino, seq uint64, places dirty.Released) {
	if len(places) == 0 {
		return
	}
	j.NoteSkips()
	j.Append(journal.Record{Type: journal.Published, Ino: ino, Seq: seq}, nil) // or a replay finds them while their segment exists
	j.Free(places...)
}

// Free releases the quota of some records now, and their disk space in the background. Deleting a gigabyte can take seconds.
func (j *Journal) Free(places ...journal.Place) {
	for _, p := range places {
		j.Release(p)
	}
	j.trimWanted.Raise()
}

// RunTrimmer deletes the segments of released records until the spoke closes.
func (j *Journal) RunTrimmer() {
	defer j.Trim()
	for {
		select {
		case <-j.trimWanted:
			j.trim()
		case <-j.Ctx.Done():
			return
		}
	}
}

func (j *Journal) trim() {
	j.Trim()
	if err := j.Compact(); err != nil {
		j.Log.Warn("cannot free space in the journal; will retry", "err", err)
		retry.Sleep(j.Ctx, time.Second)
	}
}
