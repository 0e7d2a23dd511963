package writeback

import (
	"context"
	"errors"
	"time"

	"github.com/spokefs/spokefs/cache/journal"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/content"
	"github.com/spokefs/spokefs/fabric/spoke/internal/dirty"
	"github.com/spokefs/spokefs/fabric/spoke/internal/jobs"
	"github.com/spokefs/spokefs/fabric/spoke/internal/meta"
	"github.com/spokefs/spokefs/fabric/spoke/internal/quota"
)

// Change is a local change of a file's content.
type Change struct {
	Record   journal.Record // only its Type, Off and Len; journalWrite fills in the rest
	Data     []byte
	Append   bool           // write at the current end of the file
	MinOff   int64          // with Append, the lowest offset
	KillPriv bool           // it clears setuid and setgid
	Skip     fabric.Watcher // the observer that makes the change, and so needs no invalidation
	// WaitLimit is how long it may wait for journal space during an outage; 0 for no limit.
	WaitLimit time.Duration
	// Overflows lets it exceed the journal's quota, so that its writer need never wait for the link.
	Overflows bool
	// Limited says that the access grant limits bytes, so that it needs a reservation even outside quota trees.
	Limited bool
	// User and Job make the change. Job is nil if it is unknown.
	User uint32
	Job  *jobs.Job
	// Through is the open file that makes the change, or nil.
	Through OpenFile
}

// OpenFile is what a write needs of the open file through which it comes.
type OpenFile interface {
	// WritesFenced reports whether the file takes no more writes.
	WritesFenced() bool
	Preallocation() *quota.Preallocation
}

// Write makes a local change to a file's content, and returns its offset. When it returns, the record is in the journal and the
// node's other observers have dropped the changed pages.
func (w *Writer) Write(ctx context.Context, ino fabric.Ino, c *Change) (off int64, ch fabric.Change, err error) {
	wait := journalWait{limit: c.WaitLimit}
	for { // W can be lost during any wait, so each attempt checks it again
		f, attr := w.Meta.Writable(ino)
		if f == nil {
			locks := w.Locks.Table() // of the session in which the write began
			if err := w.requestWrite(ctx, ino); err != nil {
				return 0, ch, err
			}
			// The write may come from the holder of the lost lock. NFS has no open file that would tell.
			if locks.LostExclusive(ino) {
				return 0, ch, fabric.Fenced
			}
			continue
		}
		if err := w.Locks.CheckNotLostHolder(ctx); err != nil { // checked after W, which may already be the next session's
			return 0, ch, err
		}
		paid, err := w.reserveQuota(ctx, f, attr.Tree, c)
		if err != nil {
			return 0, ch, &fabric.Error{Op: "write", Ino: ino, Code: fabric.CodeOf(err), Err: err}
		}
		if err := w.Hub.CheckWanted(ctx); err != nil {
			w.Quota.Refund(f, paid)
			return 0, ch, err
		}
		off, ch, ok, err := w.journalWrite(f, c, paid)
		if ok {
			w.Jobs.Witness(c.Job, &ch.After)
			w.written.Add(int64(len(c.Data)))
			w.invalidatePages(ctx, ino, off, c)
			return off, ch, nil
		}
		w.Quota.Refund(f, paid)
		switch {
		case err == nil: // the file is no longer writable
		case errors.Is(err, journal.ErrFull):
			if err := w.awaitJournalSpace(ctx, &wait, err); err != nil {
				return 0, ch, err
			}
		default:
			return 0, ch, &fabric.Error{Op: "write", Ino: ino, Code: content.Code(err), Err: err}
		}
	}
}

func (w *Writer) invalidatePages(ctx context.Context, ino fabric.Ino, off int64, c *Change) {
	if c.Record.Type != journal.Write {
		off = 0 // with the length 0, that is the whole file
	}
	w.Observers.InvalidatePages(ctx, ino, off, int64(len(c.Data)), c.Skip)
}

// requestWrite asks the hub for W, or waits for whatever else keeps the file from being written. Either way the caller must check
// again.
func (w *Writer) requestWrite(ctx context.Context, ino fabric.Ino) error {
	tryAgain, err := w.Meta.AwaitWritable(ctx, ino)
	if tryAgain {
		return err
	}
	st, err := w.Hub.AcquireWrite(ctx, rights.Want{Ino: ino, Right: rights.W, Dir: w.Meta.Hint(ino).Dir})
	if err == nil && st.Type != fabric.TypeFile {
		return fabric.Invalid
	}
	return err
}

// OpenForWrite returns a file's write state and its attributes at the hub under W, which it acquires if necessary.
func (w *Writer) OpenForWrite(ctx context.Context, ino fabric.Ino) (*dirty.File, fabric.Attr, error) {
	for {
		if f, attr := w.Meta.Writable(ino); f != nil {
			return f, attr, nil
		}
		if err := w.requestWrite(ctx, ino); err != nil {
			return nil, fabric.Attr{}, err
		}
	}
}

// reserveQuota charges a write to its tree, and returns what to refund if the write is not made.
func (w *Writer) reserveQuota(ctx context.Context, f *dirty.File, tree fabric.Ino, c *Change) (paid int64, err error) {
	hasQuota := tree != 0 || c.Limited
	if !hasQuota || c.Record.Type != journal.Write {
		return 0, nil
	}
	adds := int64(len(c.Data))
	if !c.Append {
		adds = f.Growth(c.Record.Off, adds)
	}
	if c.Through != nil {
		c.Through.Preallocation().Release(adds)
	}
	return adds, w.Quota.Charge(ctx, f, tree, adds)
}

// journalWrite appends the change to the journal and applies it to the file. ok is false if the file is no longer writable.
func (w *Writer) journalWrite(f *dirty.File, c *Change, paid int64) (off int64, ch fabric.Change, ok bool, err error) {
	f.Writing.Lock()
	defer f.Writing.Unlock()
	basis, ok := w.Meta.BeginWrite(f, c.User, c.Job)
	if !ok {
		return 0, ch, false, nil
	}
	if c.Through != nil && c.Through.WritesFenced() { // checked after W, which may already be the next session's
		return 0, ch, false, fabric.Fenced
	}
	if err := c.Job.WriteErr(); err != nil {
		return 0, ch, false, err
	}
	r := dirty.Write{Record: c.Record, Ctime: basis.Now, KillPriv: c.KillPriv, Quota: paid, User: c.User, Job: c.Job}
	if c.Append {
		r.Off = max(basis.Attr.Size, c.MinOff)
	}
	if r.Off > fabric.MaxFileSize-r.Len {
		return 0, ch, false, &fabric.Error{Op: "write", Ino: f.Ino, Code: fabric.TooBig}
	}
	r.Ino = f.Ino
	r.Base = basis.Iver
	r.At = basis.Now
	r.LockedIn = basis.LockedIn
	r.History = w.History.Load()
	r.Place, r.Seq, err = w.appendRecord(r.Record, c)
	if err != nil {
		return 0, ch, false, err
	}
	return r.Off, w.finishWrite(&basis, &r), true, nil
}

// finishWrite lays a journaled change over the file's content, where reads see it. The caller holds the file's Writing lock.
func (w *Writer) finishWrite(basis *meta.Write, r *dirty.Write) fabric.Change {
	after, due := basis.Finish(r)
	if due {
		w.Wake()
	}
	w.Journal.WriteNote(basis.File)
	return fabric.Change{Before: basis.Attr.Version(), After: after}
}

// appendRecord journals a change, and decides whether it may exceed the journal's quota.
func (w *Writer) appendRecord(r journal.Record, c *Change) (journal.Place, uint64, error) {
	if c.Overflows {
		return w.Journal.AppendOrOverflow(r, c.Data)
	}
	place, seq, err := w.Journal.Append(r, c.Data)
	if errors.Is(err, journal.ErrFull) {
		// Bytes that the hub has already stored leave room for as many more. If the writer had to wait for their publish,
		// the upload would run dry first.
		live, quota := w.Journal.Live()
		stored := w.storedByGrowing.Load()
		fitsWithoutStored := live+int64(len(c.Data)) < quota+stored
		if stored > 0 && fitsWithoutStored {
			return w.Journal.AppendOrOverflow(r, c.Data)
		}
	}
	return place, seq, err
}

// SetTimes sets the times of a dirty file. The publish carries them, so they win over the times of the writes. ok is false if the
// file is clean or the journal is full.
func (w *Writer) SetTimes(ino fabric.Ino, set fabric.SetAttr) (ch fabric.Change, ok bool, err error) {
	f := w.Meta.File(ino)
	if f == nil {
		return ch, false, nil
	}
	f.Writing.Lock()
	defer f.Writing.Unlock()
	basis, ok := w.Meta.BeginWrite(f, 0, nil) // times are under no lock
	if !ok || f.Clean() {
		return ch, false, nil
	}
	// Truncating to the current size changes only the time.
	r := dirty.Write{Ctime: basis.Now}
	r.Record = journal.Record{Type: journal.Truncate, Ino: ino, Base: basis.Iver, Off: basis.Attr.Size, At: basis.Attr.Mtime}
	switch {
	case set.Set&fabric.SetMtime != 0:
		r.At = set.Mtime
	case set.Set&fabric.SetMtimeNow != 0:
		r.At = basis.Now
	}
	switch {
	case set.Set&fabric.SetAtime != 0:
		r.Atime = set.Atime
	case set.Set&fabric.SetAtimeNow != 0:
		r.Atime = basis.Now
	}
	r.Place, r.Seq, err = w.Journal.Append(r.Record, nil)
	if errors.Is(err, journal.ErrFull) {
		return ch, false, nil
	}
	if err != nil {
		return ch, false, err
	}
	return w.finishWrite(&basis, &r), true, nil
}
