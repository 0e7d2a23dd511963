package nfs

import (
	"context"

	v4 "github.com/buildbarn/go-xdr/pkg/protocols/nfsv4"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/protocols/internal/fileops"
	"github.com/spokefs/spokefs/protocols/nfs/internal/state4"
)

// The operations of version 4.2 on ranges of files (RFC 7862). A client cannot repeat them from its cache as it does
// a WRITE, so each is synced before its reply.

func (c *compound) seek(ctx context.Context) error {
	id, off, what := c.in.stateID(), c.in.offset(), v4.DataContent4(c.in.u32())
	f, err := c.currentFile(ctx, id, state4.Read)
	if err != nil {
		return err
	}
	defer c.s.files.put(f)
	a, err := f.file.Stat(ctx)
	switch {
	case err != nil:
		return err
	case what != v4.NFS4_CONTENT_DATA && what != v4.NFS4_CONTENT_HOLE:
		return status(v4.NFS4ERR_UNION_NOTSUPP)
	case off >= a.Size:
		return status(v4.NFS4ERR_NXIO)
	}
	start, end, err := f.file.NextData(ctx, off)
	if what == v4.NFS4_CONTENT_DATA {
		if off = start; err == nil && off >= a.Size {
			return status(v4.NFS4ERR_NXIO)
		}
	} else {
		for err == nil && start <= off && off < end { // ranges of data may adjoin
			off = end
			start, end, err = f.file.NextData(ctx, off)
		}
	}
	c.out.boolean(off >= a.Size)
	c.out.u64(uint64(off))
	return err
}

// changeRange decodes a stateid and a range, and changes that range of the current file.
func (c *compound) changeRange(ctx context.Context, change func(f fabric.File, off, n int64) error) error {
	id, off, n := c.in.stateID(), c.in.offset(), c.in.offset()
	f, err := c.currentFile(ctx, id, state4.Write)
	if err != nil {
		return err
	}
	defer c.s.files.put(f)
	if n == 0 {
		return fabric.Invalid
	}
	if err := change(f.file, off, n); err != nil {
		return err
	}
	return afterChange(f.file.Sync(ctx))
}

// allocate sets quota aside until the file is closed.
func (c *compound) allocate(ctx context.Context) error {
	return c.changeRange(ctx, func(f fabric.File, off, n int64) error {
		if off+n > fabric.MaxFileSize {
			return fabric.TooBig
		}
		if r, ok := f.(fabric.Reserver); ok {
			if err := r.Reserve(ctx, off, n); err != nil {
				return err
			}
		}
		return fileops.Extend(ctx, f, off+n)
	})
}

func (c *compound) deallocate(ctx context.Context) error {
	return c.changeRange(ctx, func(f fabric.File, off, n int64) (err error) {
		if n = min(n, fabric.MaxFileSize-off); n > 0 {
			_, err = f.Punch(ctx, off, n)
		}
		return err
	})
}

// transfer is a CLONE or a COPY from the saved file to the current one.
type transfer struct {
	fromState, toState state4.StateID
	fromOff, toOff     int64
	length             int64 // 0 means up to the end of the source
}

func (d *dec) transfer() transfer {
	return transfer{fromState: d.stateID(), toState: d.stateID(), fromOff: d.offset(), toOff: d.offset(), length: d.offset()}
}

// runTransfer checks a transfer, and calls move unless it is empty.
func (c *compound) runTransfer(ctx context.Context, t transfer, move func(from, to fabric.File, src fabric.Part) error) error {
	if err := c.needPair(fabric.IsDir); err != nil {
		return err
	}
	from, err := c.fileFor(ctx, &c.saved, t.fromState, state4.Read)
	if err != nil {
		return err
	}
	defer c.s.files.put(from)
	to, err := c.fileFor(ctx, &c.current, t.toState, state4.Write)
	if err != nil {
		return err
	}
	defer c.s.files.put(to)
	a, err := from.file.Stat(ctx)
	if err != nil {
		return err
	}
	if t.length == 0 {
		t.length = max(a.Size-t.fromOff, 0)
	}
	overlap := c.saved.ino == c.current.ino && t.fromOff < t.toOff+t.length && t.toOff < t.fromOff+t.length
	switch {
	case overlap || t.fromOff+t.length > a.Size:
		return fabric.Invalid
	case t.toOff+t.length > fabric.MaxFileSize:
		return fabric.TooBig
	case t.length == 0:
		return nil
	}
	if err := move(from.file, to.file, fabric.Part{Ino: a.Ino, Off: t.fromOff, Len: t.length}); err != nil {
		return err
	}
	return afterChange(to.file.Sync(ctx))
}

// clone must do all or nothing. cp tries it for every file, so a short range is copied here, without the hub.
func (c *compound) clone(ctx context.Context) error {
	t := c.in.transfer()
	return c.runTransfer(ctx, t, func(from, to fabric.File, src fabric.Part) error {
		if src.Len >= fileops.CloneFrom {
			return fileops.Clone(ctx, c.current.fs, to, src, t.toOff)
		}
		_, err := fileops.Copy(ctx, c.current.fs, from, to, src, t.toOff)
		return err
	})
}

// copy may copy less than it was asked to.
func (c *compound) copy(ctx context.Context) error {
	t := c.in.transfer()
	c.in.boolean() // it is always consecutive
	c.in.boolean() // and synchronous
	if otherServers := c.in.u32(); otherServers > 0 {
		return fabric.Unsupported
	}
	var copied int64
	err := c.runTransfer(ctx, t, func(from, to fabric.File, src fabric.Part) (err error) {
		copied, err = fileops.Copy(ctx, c.current.fs, from, to, src, t.toOff)
		return err
	})
	if err != nil {
		return err
	}
	c.out.u32(0) // no callback follows
	c.out.u64(uint64(copied))
	c.out.u32(fileSync)
	c.out.u64(c.current.portal.Verifier())
	c.out.boolean(true)
	c.out.boolean(true)
	return nil
}
