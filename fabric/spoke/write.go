package spoke

import (
	"context"

	"github.com/spokefs/spokefs/cache/journal"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke/internal/quota"
	"github.com/spokefs/spokefs/fabric/spoke/internal/writeback"
)

// WriteAt implements fabric.File.
func (h *handle) WriteAt(ctx context.Context, p []byte, off int64) (int, fabric.Change, error) {
	var whole fabric.Change // from before the first part to after the latest
	if off < 0 {
		return 0, whole, fabric.Invalid
	}
	for done := 0; done < len(p); {
		part := p[done:min(len(p), done+journal.MaxData)]
		c := writeback.Change{Record: journal.Record{Type: journal.Write, Off: off + int64(done), Len: int64(len(part))}, Data: part}
		_, ch, err := h.write(ctx, c)
		if err != nil {
			return done, whole, err
		}
		if done == 0 {
			whole = ch
		}
		whole.After = ch.After
		done += len(part)
	}
	return len(p), whole, nil
}

// Append implements fabric.File.
func (h *handle) Append(ctx context.Context, p []byte) (int64, fabric.Change, error) {
	if len(p) > journal.MaxData {
		return 0, fabric.Change{}, fabric.TooBig
	}
	return h.write(ctx, writeback.Change{Record: journal.Record{Type: journal.Write, Len: int64(len(p))}, Data: p, Append: true})
}

// Punch implements fabric.File.
func (h *handle) Punch(ctx context.Context, off, n int64) (fabric.Change, error) {
	if off < 0 || n <= 0 || off > fabric.MaxFileSize-n {
		return fabric.Change{}, fabric.Invalid
	}
	_, ch, err := h.write(ctx, writeback.Change{Record: journal.Record{Type: journal.Punch, Off: off, Len: n}})
	return ch, err
}

// Extend implements fabric.Extender.
func (h *handle) Extend(ctx context.Context, size int64) (fabric.Change, error) {
	if size < 0 {
		return fabric.Change{}, fabric.Invalid
	}
	_, ch, err := h.write(ctx, writeback.Change{Record: journal.Record{Type: journal.Truncate}, Append: true, MinOff: size})
	return ch, err
}

// write makes a change through this handle.
func (h *handle) write(ctx context.Context, c writeback.Change) (int64, fabric.Change, error) {
	if h.mode&fabric.OpenWrite == 0 {
		return 0, fabric.Change{}, fabric.Denied
	}
	if err := h.v.checkWritable(); err != nil {
		return 0, fabric.Change{}, err
	}
	ctx, cancel := h.v.withFailAfter(ctx)
	defer cancel()
	if h.v.who.UID != 0 {
		a, err := h.s.parts.Hub.Resolver().Stat(ctx, h.ino)
		if err != nil {
			return 0, fabric.Change{}, err
		}
		c.KillPriv = h.v.dropsPrivileges(&a)
	}
	if h.job != nil {
		wasNoted := h.writeNoted.Swap(true)
		if !wasNoted {
			h.s.parts.Jobs.NoteWrite(h.job, h.ino)
		}
	}
	h.unawaited.Add(int64(len(c.Data)))
	c.Job = h.job
	c.Through = h
	c.Overflows = h.v.durableAtSpoke()
	off, ch, err := h.v.write(ctx, h.ino, &c)
	tryAgain := h.s.parts.Changes.FreeUndoLog(ctx, h.v.callerIn(h.job), err)
	if tryAgain {
		return h.v.write(ctx, h.ino, &c)
	}
	return off, ch, err
}

// truncate sets a file's size under W.
func (v *view) truncate(ctx context.Context, a *fabric.Attr, size int64) (fabric.Change, error) {
	by := v.caller(ctx)
	if err := v.s.parts.Jobs.Enter(by.Job, v.s.parts.Meta.Hint(a.Ino).Dir); err != nil {
		return fabric.Change{}, err
	}
	if size < a.Size || size == 0 { // a marker may be empty already
		if err := v.s.parts.Changes.OrderTruncation(ctx, by, a); err != nil {
			return fabric.Change{}, err
		}
		if err := v.checkWritable(a.Ino); err != nil { // the node may have begun to stop meanwhile, and would refuse the new content
			return fabric.Change{}, err
		}
	}
	if err := v.s.parts.Meta.CheckJob(ctx, by.Job); err != nil {
		return fabric.Change{}, err
	}
	c := writeback.Change{Record: journal.Record{Type: journal.Truncate, Off: size}, KillPriv: v.dropsPrivileges(a), Job: by.Job}
	_, ch, err := v.write(ctx, a.Ino, &c)
	return ch, err
}

// write makes a change with the caller's limits.
func (v *view) write(ctx context.Context, ino fabric.Ino, c *writeback.Change) (int64, fabric.Change, error) {
	c.User = v.who.UID
	c.Skip = v.who.From
	c.WaitLimit = v.fetchLimit()
	c.Limited = v.s.access.Load().Bytes != 0
	return v.s.parts.Files.Write(ctx, ino, c)
}

// Preallocation implements writeback.OpenFile.
func (h *handle) Preallocation() *quota.Preallocation { return &h.prealloc }

// Reserve sets quota aside for a range until it is written or the file is closed. It returns Quota if the tree is full.
func (h *handle) Reserve(ctx context.Context, off, n int64) error {
	if err := h.v.checkPermitted(); err != nil {
		return err
	}
	switch {
	case h.mode&fabric.OpenWrite == 0:
		return fabric.Denied
	case off < 0 || n <= 0:
		return fabric.Invalid
	case off > fabric.MaxFileSize-n:
		return fabric.TooBig
	}
	ctx, cancel := h.v.withFailAfter(ctx)
	defer cancel()
	attr, err := h.s.parts.Hub.Resolver().Stat(ctx, h.ino)
	if err != nil || attr.Tree == 0 && h.s.access.Load().Bytes == 0 {
		return err
	}
	return h.s.parts.Quota.Preallocate(ctx, &h.prealloc, &attr, off, n)
}
