package meta

import (
	"context"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke/internal/names"
	"github.com/spokefs/spokefs/prefetch"
)

// Open is one open of a file, from the first attempt to its close. The hub keeps an unlinked inode alive while a session has it
// open. See "Unlinked open files" in docs/internals/coherence.md.
type Open struct {
	Cached bool  // the file could be read without the hub when the open began
	Size   int64 // as it was last known then
	// WriterOpen is set by Finish: a program at another node that was writing the file still had it open.
	WriterOpen bool

	c      *Cache
	ino    fabric.Ino
	parks  uint64 // names.Inode.Parks when TakeParks last looked
	fences uint64 // names.Inode.Fences when the file was opened

	calls    int            // in progress, which keep a hold alive
	idleFrom fabric.Instant // when the last call no longer does
}

// BeginOpen counts an open. It must come before the request for a right, because an unlink elsewhere asks who has the file open.
// Abort or Finish must follow.
func (c *Cache) BeginOpen(ino fabric.Ino) Open {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := c.names.Ensure(ino)
	n.Opens++
	n.WriterOpen = false
	return Open{Cached: c.names.IsReadable(n), Size: n.State().Size, c: c, ino: ino}
}

// AwaitAllowed waits while a report that the inode is closed is in flight. Otherwise the hub could grant the new open and then
// process the older report.
func (o *Open) AwaitAllowed(ctx context.Context) error {
	c := o.c
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mu.Await(ctx, c.env, func() bool { return c.inflight.closes[o.ino] == 0 })
}

// Confirm records that the file has some attributes. It fails for an unlinked file that only other nodes have pinned, since that
// may vanish with their last close.
func (o *Open) Confirm(a *fabric.Attr) error {
	o.c.mu.Lock()
	defer o.c.mu.Unlock()
	n := o.c.names.Ensure(o.ino)
	n.Opened = n.Opened || n.Pin != names.NotPinned || a.Nlink > 0
	if !n.Opened {
		return fabric.Stale
	}
	return nil
}

// Abort takes back an open that has failed.
func (o *Open) Abort() {
	o.c.mu.Lock()
	defer o.c.mu.Unlock()
	o.c.names.Ensure(o.ino).Opens--
	o.endHoldLocked()
}

// Finish fills in where the file of an access lies, and returns the wait of the lookup that has led to the open, if any. began is
// when the open began. If it resumes one of an earlier process, what this process has parked before counts too.
func (o *Open) Finish(a *prefetch.Access, began fabric.Instant, resumed bool) *names.OpenWait {
	o.c.mu.Lock()
	defer o.c.mu.Unlock()
	n := o.c.names.Ensure(o.ino)
	o.c.names.Describe(n, a)
	o.WriterOpen = n.WriterOpen
	if !o.WriterOpen {
		o.endHoldLocked()
	}
	if !resumed {
		o.parks, o.fences = n.Parks, n.Fences
	}
	return n.TakeLookupWait(began)
}

// TakeParks reports whether the file's writes have been parked since the last call.
func (o *Open) TakeParks() (parked bool) {
	o.c.mu.Lock()
	defer o.c.mu.Unlock()
	before := o.parks
	o.parks = o.c.names.Ensure(o.ino).Parks
	return o.parks != before
}

// IsFenced reports whether any of the file has been parked since it was opened.
func (o *Open) IsFenced() bool {
	o.c.mu.Lock()
	defer o.c.mu.Unlock()
	return o.c.names.Ensure(o.ino).Fences != o.fences
}

// LastKnown returns the file's size and change attribute as the node last had them under a right, or zeros.
func (o *Open) LastKnown() (size int64, iver uint64) {
	o.c.mu.Lock()
	defer o.c.mu.Unlock()
	if n := o.c.names.Known(o.ino); n != nil {
		return n.State().Size, n.State().Iver
	}
	return 0, 0
}

// Closing is what must follow a close.
type Closing struct {
	Flush  bool         // the file has unpublished writes that may leave now
	Report *CloseReport // nil unless the hub must be told
	Orphan *Orphan      // nil unless the node no longer needs the file
}

// Close counts the close of the file.
func (o *Open) Close() (cl Closing) {
	c := o.c
	c.mu.Lock()
	defer c.mu.Unlock()
	n := c.names.Ensure(o.ino)
	n.Opens--
	o.endHoldLocked()
	if n.File != nil {
		isDirty := n.File.Hurry()
		cl.Flush = isDirty && c.ops.LastOf(o.ino) == 0 // otherwise the flush starts once the hub has the name
	}
	if n.Opens > 0 {
		return cl
	}
	right, _ := c.sess.rights.Right(o.ino)
	switch {
	case !n.OpenReported:
	case right == 0 || !n.IsValid():
		c.inflight.closes.Add(o.ino, 1)
		cl.Report = &CloseReport{Ino: o.ino, In: c.sess}
	case n.State().Nlink == 0: // the next ack will report the close
		n.PinOrphan()
	}
	n.OpenReported = false
	n.Opened = false
	cl.Orphan = c.forgetOrphanLocked(o.ino)
	return cl
}

// CloseReport is the close of a file that an ack has reported as open. Opens of the file wait until Sent.
type CloseReport struct {
	Ino fabric.Ino
	In  *Session
}

// Sent records that the hub has the report, or never will.
func (r *CloseReport) Sent() {
	c := r.In.c
	c.mu.Lock()
	defer c.mu.Unlock()
	c.inflight.closes.Add(r.Ino, -1)
	c.mu.Broadcast()
}

// FoundUnlinked records that another node has unlinked the file meanwhile, so that the hub has pinned it for this node. It returns
// nil if the file is in use again.
func (r *CloseReport) FoundUnlinked() *Orphan {
	c := r.In.c
	c.mu.Lock()
	defer c.mu.Unlock()
	if n := c.names.Ensure(r.Ino); n.Opens == 0 {
		n.PinOrphan()
	}
	return c.forgetOrphanLocked(r.Ino)
}
