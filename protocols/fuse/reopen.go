package fuse

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sync/errgroup"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/protocols/fuse/internal/opentable"
)

// A kept mount records its open files, and the next process opens them again. A file fails from then on if it was
// unlinked, or depends on a lock that was not passed on.

const (
	// reopenWorkers is how many files are reopened or settled at once. Each may take a round trip to the hub.
	reopenWorkers = 256
	// reopenTime is how long all the files of a mount may take to reopen. Its requests wait meanwhile.
	reopenTime = time.Minute
)

// recordOpen enters a file into the table of a kept mount, and decides whether the kernel may keep its node's pages.
func (f *files) recordOpen(o *openFile, who *fuse.Caller, m fabric.OpenMode, out *fuse.OpenOut) error {
	h := f.handover
	if h == nil {
		return nil
	}
	f.mu.Lock()
	foreign := f.ownPages != nil && !f.ownPages[f.node(o.file.Ino())]
	f.mu.Unlock()
	if foreign || h.notifications.isMuted() { // no recall has covered these pages
		out.OpenFlags &^= fuse.FOPEN_KEEP_CACHE
		o.freshPages = !o.direct
	}
	o.record = &opentable.Entry{Handle: out.Fh, Ino: uint64(o.file.Ino()), UID: who.Uid, GID: who.Gid}
	o.record.Flags = flagIf(m&fabric.OpenRead != 0, opentable.Read) | flagIf(o.write, opentable.Write) |
		flagIf(o.direct, opentable.Direct) | flagIf(fabric.IsControlFile(o.file), opentable.Lost)
	return h.table.Add(o.record)
}

func flagIf[T ~uint8 | ~uint32](set bool, flag T) T {
	if set {
		return flag
	}
	return 0
}

// recordRelease takes a file out of the table. Only now is it certain that the kernel has acted on the reply to its open.
func (f *files) recordRelease(o *openFile) {
	if o.record == nil {
		return
	}
	f.handover.table.Remove(o.record) // if that fails, the next process keeps the file open
	f.mu.Lock()
	defer f.mu.Unlock()
	if node := f.node(o.file.Ino()); o.freshPages && f.ownPages != nil && f.known[node] > 0 {
		f.ownPages[node] = true
	}
}

// settleOpenFiles records what only this process can find out: which files have lost writes, and which locks the others have.
func (f *files) settleOpenFiles(ctx context.Context) {
	f.mu.Lock()
	all := slices.Collect(maps.Values(f.open))
	f.mu.Unlock()
	table := f.handover.table
	var g errgroup.Group
	g.SetLimit(reopenWorkers)
	for _, o := range all {
		g.Go(func() error {
			if table.Has(o.record, opentable.Lost) {
				return nil
			}
			if o.write && fabric.CodeOf(o.file.Sync(ctx)) == fabric.Fenced {
				table.Mark(o.record, opentable.Lost, true)
			}
			f.passLocksOn(o)
			return nil
		})
	}
	g.Wait()
}

// reopen continues the files of an earlier process. If the hub was restored, none can be.
func (f *files) reopen(ctx context.Context, entries []*opentable.Entry, restored bool) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), reopenTime)
	defer cancel()
	var g errgroup.Group
	g.SetLimit(reopenWorkers)
	all := make([]*openFile, len(entries))
	errs := make([]error, len(entries))
	for i, e := range entries {
		all[i] = &openFile{write: e.Flags&opentable.Write != 0, direct: e.Flags&opentable.Direct != 0, record: e}
		errs[i] = fabric.Fenced
		if !restored && e.Flags&opentable.Lost == 0 {
			g.Go(func() error {
				errs[i] = f.reopenFile(ctx, all[i])
				return nil
			})
		}
	}
	g.Wait()
	lostLock := map[uint32]bool{} // by user, any of whose files may be what the lock stood for
	for i, e := range entries {
		if errs[i] != nil && e.Flags&opentable.Exclusive != 0 {
			lostLock[e.UID] = true
		}
	}
	for i, o := range all {
		if errs[i] == nil && o.write && lostLock[o.record.UID] {
			errs[i] = errUserLostLock
		}
		if errs[i] != nil {
			f.loseFile(ctx, o, errs[i])
		}
		f.mu.Lock()
		f.open[o.record.Handle] = o
		f.mu.Unlock()
	}
}

var errUserLostLock = errors.New("its user has lost an exclusive lock")

// reopenFile opens one file again, with its locks.
func (f *files) reopenFile(ctx context.Context, o *openFile) error {
	e := o.record
	mode := fabric.OpenResumed | flagIf(e.Flags&opentable.Read != 0, fabric.OpenRead) | flagIf(o.write, fabric.OpenWrite)
	who := fabric.Cred{UID: e.UID, GID: e.GID, From: f.from, Commit: fabric.CommitSync}
	file, err := f.portal.As(who).Open(ctx, fabric.Ino(e.Ino), mode)
	if err != nil {
		return err
	}
	o.file = file
	return f.reclaimLocks(ctx, o)
}

// loseFile makes a file of an earlier process fail from now on.
func (f *files) loseFile(ctx context.Context, o *openFile, why error) {
	e := o.record
	f.log.Warn("an open file did not survive the restart",
		"portal", f.portal.Name(), "ino", e.Ino, "locked", e.Flags&opentable.Locked != 0, "err", why)
	if o.file != nil {
		o.file.Close(ctx)
	}
	o.file = lostFile(e.Ino)
	f.handover.table.Mark(e, opentable.Lost, true)
	f.handover.table.Mark(e, opentable.Locked|opentable.Exclusive, false)
}

// lostFile is an open file that could not be continued. It can only be closed.
type lostFile fabric.Ino

func (l lostFile) Ino() fabric.Ino                                       { return fabric.Ino(l) }
func (lostFile) Close(context.Context) error                             { return nil }
func (lostFile) Sync(context.Context) error                              { return fabric.Fenced }
func (lostFile) Stat(context.Context) (a fabric.Attr, err error)         { return a, fabric.Fenced }
func (lostFile) ReadAt(context.Context, []byte, int64) (int, error)      { return 0, fabric.Fenced }
func (lostFile) NextData(context.Context, int64) (_, _ int64, err error) { return 0, 0, fabric.Fenced }

func (lostFile) WriteAt(context.Context, []byte, int64) (n int, c fabric.Change, err error) {
	return 0, c, fabric.Fenced
}

func (lostFile) Append(context.Context, []byte) (off int64, c fabric.Change, err error) {
	return 0, c, fabric.Fenced
}

func (lostFile) Punch(context.Context, int64, int64) (c fabric.Change, err error) {
	return c, fabric.Fenced
}
