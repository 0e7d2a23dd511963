package spoke

import (
	"context"
	"sync/atomic"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/caller"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/content"
	"github.com/spokefs/spokefs/fabric/spoke/internal/jobs"
	"github.com/spokefs/spokefs/fabric/spoke/internal/locktable"
	"github.com/spokefs/spokefs/fabric/spoke/internal/meta"
	"github.com/spokefs/spokefs/fabric/spoke/internal/names"
	"github.com/spokefs/spokefs/fabric/spoke/internal/order"
	"github.com/spokefs/spokefs/fabric/spoke/internal/pending"
	"github.com/spokefs/spokefs/fabric/spoke/internal/quota"
	"github.com/spokefs/spokefs/fabric/spoke/internal/starts"
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/storage"
)

// handle implements fabric.File.
type handle struct {
	history uint64 // the namespace's history when the file was opened
	v       *view
	s       *Spoke
	ino     fabric.Ino
	mode    fabric.OpenMode
	open    meta.Open
	fixed   *content.Version // the version that OpenFixed reads
	// follower is nil unless the file was opened only for reading, while a program at another node was writing it.
	follower *follower
	// inSnapshot is the content of a file of a snapshot's portal, once it is known.
	inSnapshot atomic.Pointer[content.Version]
	lockLost   atomic.Bool      // a lock taken through it was lost, so its reads and syncs fail
	fence      *locktable.Fence // nil unless it is a mount's and open for writing
	job        *jobs.Job        // that has opened it for writing, or nil; the kernel does not say who makes each write
	writeNoted atomic.Bool      // the table of jobs knows that job has written the file
	unawaited  atomic.Int64     // bytes written through it since a close last waited for the hub
	attr       fabric.Attr      // of fixed

	access      prefetch.Access // describes the file to the prefetch cache
	role        starts.Role
	closed      atomic.Bool
	closeFailed atomic.Bool                      // the last AwaitClose has returned an error
	object      atomic.Pointer[storage.ObjectID] // the version of an imported file that it reads
	// readAtOpen says that Open has read the whole file. The prefetch engine would take the client's reads for a second visit.
	readAtOpen bool

	prealloc quota.Preallocation
}

// Open checks the caller's permissions, and keeps the inode alive until Close even if it is unlinked. It does not take W,
// which is left to the first write.
func (v *view) Open(ctx context.Context, ino fabric.Ino, m fabric.OpenMode) (fabric.File, error) {
	if err := v.checkPermitted(); err != nil {
		return nil, err
	}
	thread := threadOf(ctx)
	ctx, cancel := v.withFailAfter(ctx)
	defer cancel()
	r := v.resolver()
	if m&fabric.OpenWrite != 0 {
		r.Resolver = r.Strict()
		if err := v.checkWritable(ino); err != nil {
			return nil, err
		}
		if m&fabric.OpenFixed != 0 {
			return nil, fabric.Invalid
		}
	}
	s := v.s
	began := s.env.Now()
	h := &handle{v: v, s: s, ino: ino, mode: m, open: s.parts.Meta.BeginOpen(ino)}
	cached := h.open.Cached
	var st namespace.Inode
	isLazy := m == fabric.OpenRead|fabric.OpenLazy && v.who.UID == 0 && !v.p.snapshot.Catalogued()
	if isLazy {
		st.Size = h.open.Size
		cached = true
	} else if err := h.load(ctx, r, &st); err != nil {
		h.open.Abort()
		return nil, err
	}
	h.history = s.env.History.Load()
	if m&fabric.OpenWrite != 0 && v.who.Commit == fabric.CommitSync {
		h.fence = v.writerFences().FromNow()
		h.job = v.job(ctx)
	}
	h.access = prefetch.Access{Op: prefetch.Open, Stream: s.streams.Add(1), Process: thread, Ino: ino, Size: st.Size, Mode: v.p.mode}
	h.access.Client = caller.Client(ctx)
	if v.p.snapshot != nil && st.Ino != 0 {
		h.inSnapshot.Store(&content.Version{Base: st.Content, Size: st.Size})
	}
	if m&fabric.OpenFixed != 0 {
		h.fixed, h.attr = s.parts.Meta.Version(ino, &st)
	}
	wait := h.open.Finish(&h.access, began, m&fabric.OpenResumed != 0)
	if h.open.WriterOpen && h.mayFollow() {
		h.follower = &follower{}
	}
	if !cached && !v.p.snapshot.Catalogued() {
		wait = &names.OpenWait{Began: began, Ended: s.env.Now()}
	}
	if m&fabric.OpenWrite == 0 {
		h.noteOpen()
		s.observeOpen(h, wait)
		if v.p.snapshot.Catalogued() && st.Content.Inline != nil && s.env.Now().Sub(began) > catalogueWait {
			h.noteMiss(&h.access, st.Size)
		}
	}
	if st.Content.Root.External() && h.outdatedAtSource(ctx, &st) {
		h.Close(ctx) // nothing was written, so it has nothing to report
		return nil, fabric.Stale
	}
	return h, nil
}

// load fetches the inode into st, and checks that the caller may open it.
func (h *handle) load(ctx context.Context, r resolver, st *namespace.Inode) (err error) {
	v, ino, m := h.v, h.ino, h.mode
	if !h.open.Cached && h.mayFollow() {
		h.open.BeginHold()
		defer h.open.BeginCall()()
	}
	if err := h.open.AwaitAllowed(ctx); err != nil {
		return err
	}
	if *st, err = r.LoadInode(ctx, ino, true); err != nil {
		return err
	}
	if err := v.mayOpen(ctx, &st.Attr, m); err != nil {
		return err
	}
	if st.Nlink == 0 && m&fabric.OpenReclaimed != 0 {
		if err := v.s.parts.Orphans.ReclaimOrphan(ctx, ino); err != nil {
			return err
		}
	}
	return h.open.Confirm(&st.Attr)
}

func (v *view) mayOpen(ctx context.Context, a *fabric.Attr, m fabric.OpenMode) error {
	switch a.Type {
	case fabric.TypeFile:
	case fabric.TypeDir:
		return fabric.IsDir
	default:
		return fabric.Invalid
	}
	if m&fabric.OpenResumed != 0 || m&fabric.OpenOwner != 0 && v.who.Owns(a) && a.Ino.Snapshot() == 0 {
		return nil
	}
	var want fabric.Perm
	if m&fabric.OpenRead != 0 {
		want |= fabric.PermRead
	}
	if m&fabric.OpenWrite != 0 {
		want |= fabric.PermWrite
	}
	return v.require(ctx, a, want)
}

// Ino implements fabric.File.
func (h *handle) Ino() fabric.Ino { return h.ino }

// Stat implements fabric.File.
func (h *handle) Stat(ctx context.Context) (fabric.Attr, error) {
	if err := h.v.checkPermitted(); err != nil {
		return fabric.Attr{}, err
	}
	if h.fixed != nil {
		return h.attr, nil
	}
	a, err := h.v.Stat(ctx, h.ino)
	if h.follower != nil {
		a.Fresh = 0 // so that a mount opens the file without the page cache
	}
	return a, err
}

// fenced reports whether an open file may no longer be used: its locks were lost, or it is a mount's and the hub has
// gone back in time, so that its inode number may be another file's. NFS handles carry the history themselves.
func (h *handle) fenced() bool {
	return h.lockLost.Load() || h.v.who.Commit == fabric.CommitSync && h.history != h.s.env.History.Load()
}

// lostWrites reports whether any of the file has been parked since it was opened for writing. Further writes would lie over other
// content than their program believes. NFS is exempt: its clients share an open, and learn of the loss from the write verifier.
func (h *handle) lostWrites() bool {
	return h.mode&fabric.OpenWrite != 0 && h.v.who.Commit != fabric.CommitReply && h.open.IsFenced()
}

// WritesFenced reports whether an open file takes no more writes.
func (h *handle) WritesFenced() bool {
	return h.fenced() || h.fence.Stops(h.job) || h.lostWrites()
}

// Finish implements fabric.Finisher.
func (h *handle) Finish() {
	if h.mode&fabric.OpenWrite != 0 && h.v.who.Commit == fabric.CommitSync { // other front ends finish a file with Sync
		h.s.parts.Meta.CloseVersion(h.v.writer(), h.ino, pending.NoWindow)
	}
}

// AwaitClose is Finish for a front end that can make the program's close wait. On a default portal it returns once the hub has a
// large file, or once the caller's smaller files are no longer far behind.
func (h *handle) AwaitClose(ctx context.Context) (err error) {
	ctx, cancel := h.v.withFailAfter(ctx)
	defer cancel()
	state := h.s.parts.Meta.FileState(h.ino)
	isLarge := state.IsNamedAndDirty() && state.Size >= order.LargeFile
	// Each child of a script closes the script's log as it exits, and that does not finish the log.
	if isLarge && !h.v.durableAtSpoke() && (h.unawaited.Load() >= order.LargeFile || !caller.Inherited(ctx)) {
		h.unawaited.Store(0)
		err = h.Sync(ctx)
	}
	if err == nil {
		err = h.s.parts.Changes.Close(ctx, h.v.callerIn(h.job), h.ino)
	}
	if err == nil && h.lostWrites() {
		err = fabric.Fenced
	}
	h.closeFailed.Store(err != nil)
	return err
}

// Close implements fabric.File. It starts to flush dirty data and does not wait.
func (h *handle) Close(context.Context) error {
	if h.closed.Swap(true) {
		return fabric.Invalid
	}
	s := h.s
	if !h.closeFailed.Load() { // nobody may rely on the file of a killed job, so nobody should wait for it
		h.Finish()
	}
	h.prealloc.Release(fabric.MaxFileSize)
	s.prefetch.Observe(&prefetch.Access{Op: prefetch.Close, Stream: h.access.Stream, Ino: h.ino})
	closing := h.open.Close()
	if closing.Report != nil {
		s.parts.Orphans.ReportClosed(closing.Report)
	}
	if closing.Flush {
		s.parts.Files.Wake()
	}
	s.parts.Orphans.Release(closing.Orphan)
	return nil
}
