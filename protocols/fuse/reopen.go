package fuse

import (
	"context"
	"errors"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sync/errgroup"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/protocols/fuse/internal/opentable"
)

// A kept mount records its open files, and the next process opens them again. A file fails from then on if it was
// unlinked, has lost writes, or depends on a lock that was not passed on.

const (
	// reopenWorkers is how many files are reopened or settled at once. Each may take a round trip to the hub.
	reopenWorkers = 256
	// reopenTime is how long all the files of a mount may take to reopen. Its requests wait meanwhile.
	reopenTime = time.Minute
)

// keptFiles keeps handover.table in step with the open files. An open or a lock is in the table before the kernel gets its
// reply. On a mount that is not kept, it records nothing.
type keptFiles struct {
	*connection
	handles *handleTable
	cache   *kernelCache
	locks   *lockTracker
}

// recordOpen enters a file into the table of a kept mount, and decides whether the kernel may keep its node's pages.
func (k *keptFiles) recordOpen(o *openFile, who *fuse.Caller, m fabric.OpenMode, out *fuse.OpenOut) error {
	h := k.handover
	if h == nil {
		return nil
	}
	if k.cache.hasForeignPages(k.node(o.file.Ino())) || h.notifications.isMuted() { // no recall has covered these pages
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
func (k *keptFiles) recordRelease(o *openFile) {
	if o.record == nil {
		return
	}
	k.handover.table.Remove(o.record) // if that fails, the next process keeps the file open
	if o.freshPages {
		k.cache.noteOwnPages(k.node(o.file.Ino()))
	}
}

// settle records what only this process can find out: which files have lost writes, and which locks the others have.
func (k *keptFiles) settle(ctx context.Context) {
	table := k.handover.table
	var g errgroup.Group
	g.SetLimit(reopenWorkers)
	for _, o := range k.handles.allFiles() {
		g.Go(func() error {
			if table.Has(o.record, opentable.Lost) {
				return nil
			}
			if o.write && fabric.CodeOf(o.file.Sync(ctx)) == fabric.Fenced {
				table.Mark(o.record, opentable.Lost, true)
			}
			k.passLocksOn(o)
			return nil
		})
	}
	g.Wait()
}

// reopen continues the files of an earlier process. If the hub was restored, none can be.
func (k *keptFiles) reopen(ctx context.Context, entries []*opentable.Entry, restored bool) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), reopenTime)
	defer cancel()
	var g errgroup.Group
	g.SetLimit(reopenWorkers)
	all := make([]*openFile, len(entries))
	errs := make([]error, len(entries))
	table := k.handover.table
	for i, e := range entries {
		all[i] = &openFile{write: table.Has(e, opentable.Write), direct: table.Has(e, opentable.Direct), record: e}
		errs[i] = fabric.Fenced
		if !restored && !table.Has(e, opentable.Lost) {
			g.Go(func() error {
				errs[i] = k.reopenFile(ctx, all[i])
				return nil
			})
		}
	}
	g.Wait()
	lostLock := map[uint32]bool{} // by user, any of whose files may be what the lock stood for
	for i, e := range entries {
		if errs[i] != nil && table.Has(e, opentable.Exclusive) {
			lostLock[e.UID] = true
		}
	}
	for i, o := range all {
		if errs[i] == nil && o.write && lostLock[o.record.UID] {
			errs[i] = errUserLostLock
		}
		if errs[i] != nil {
			k.loseFile(ctx, o, errs[i])
		}
		k.handles.addFile(o.record.Handle, o)
	}
}

var errUserLostLock = errors.New("its user has lost an exclusive lock")

// reopenFile opens one file again, with its locks.
func (k *keptFiles) reopenFile(ctx context.Context, o *openFile) error {
	e := o.record
	mode := fabric.OpenResumed | flagIf(k.handover.table.Has(e, opentable.Read), fabric.OpenRead) | flagIf(o.write, fabric.OpenWrite)
	who := fabric.Cred{UID: e.UID, GID: e.GID, From: k.from, Commit: fabric.CommitSync}
	file, err := k.portal.As(who).Open(ctx, fabric.Ino(e.Ino), mode)
	if err != nil {
		return err
	}
	o.file = file
	return k.reclaimLocks(ctx, o)
}

// loseFile makes a file of an earlier process fail from now on.
func (k *keptFiles) loseFile(ctx context.Context, o *openFile, why error) {
	e := o.record
	k.log.Warn("an open file did not survive the restart",
		"portal", k.portal.Name(), "ino", e.Ino, "locked", k.handover.table.Has(e, opentable.Locked), "err", why)
	if o.file != nil {
		o.file.Close(ctx)
	}
	o.file = lostFile(e.Ino)
	if k.handover.table.Has(e, opentable.Parked) {
		o.file = parkedFile{lostFile(e.Ino)}
	}
	k.handover.table.Mark(e, opentable.Lost, true)
	k.handover.table.Mark(e, opentable.Locked|opentable.Exclusive, false)
}

// lostFile is an open file that could not be continued. It can only be closed.
type lostFile fabric.Ino

func (l lostFile) Ino() fabric.Ino                                       { return fabric.Ino(l) }
func (lostFile) Close(context.Context) error                             { return nil }
func (lostFile) WritesFenced() bool                                      { return true }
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

// parkedFile is a lostFile whose writes are not in their place, which its close must report too.
type parkedFile struct{ lostFile }

func (parkedFile) AwaitClose(context.Context) error { return fabric.Fenced }
