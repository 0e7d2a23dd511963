package nfs

import (
	"cmp"
	"context"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/protocols/nfs/internal/state4"
)

// callerKey identifies a file together with the caller, as the portal's present rules see them.
func (c *compound) callerKey(at *cursor) fileKey {
	return c.s.files.key(at.portal.Name(), at.ino, &at.who, 0)
}

// checkUse checks that a stateid allows reading or writing. It returns the open's file, which the caller must put, if there
// is one and the same caller has opened it through the same tree.
func (c *compound) checkUse(at *cursor, id state4.StateID, use state4.Access) (f *openFile, err error) {
	key := c.callerKey(at)
	cs := c.s.state
	t := cs.lock()
	defer cs.unlock()
	var s *state4.State
	if id != anonymousState && id != bypassState {
		if s, err = c.findLocked(at, id, state4.AnyKind); err != nil {
			return nil, err
		}
		f = cs.opens[openUse{s.Open, use}]
		if s.Kind == state4.Delegation { // clients prefer its stateid even while they have the file open
			f = cs.opens[openUse{cs.loans[s].open, use}]
		}
	}
	if err := t.CheckUse(s, at.file().FileID, use); err != nil || f == nil || f.key != key || outdated(f.via) {
		return nil, err
	}
	return cs.files.retain(f), nil
}

// fileFor returns a file to read or write under a stateid, which the caller must put. Without an open of its own, the
// caller is checked as in version 3.
func (c *compound) fileFor(ctx context.Context, at *cursor, id state4.StateID, use state4.Access) (*openFile, error) {
	f, err := c.checkUse(at, id, use)
	if err != nil {
		return nil, err
	}
	if f == nil {
		if f, err = c.s.open(ctx, &at.object, openMode(use)); fabric.CodeOf(err) == fabric.Invalid {
			err = cmp.Or(c.needRegular(ctx, at), err)
		}
	}
	if err != nil || use == state4.Read {
		return f, err
	}
	c.forgetAttrs()
	if at.policy.ReadOnly && !fabric.IsControlFile(f.file) {
		err = fabric.ReadOnly
	} else {
		err = c.s.locks.CheckWrite(ctx, c.client.Addr, at.portal, at.ino)
	}
	if err != nil {
		c.s.files.put(f)
		return nil, err
	}
	return f, nil
}

// currentFile is fileFor for the current handle, after all arguments have been decoded.
func (c *compound) currentFile(ctx context.Context, id state4.StateID, use state4.Access) (*openFile, error) {
	if err := c.needObject(fabric.IsDir); err != nil {
		return nil, err
	}
	return c.fileFor(ctx, &c.current, id, use)
}

// read sends its data without a copy if it ends the compound, as it does with real clients. Otherwise it reads less.
func (c *compound) read(ctx context.Context) error {
	id, off, count := c.in.stateID(), c.in.offset(), int(min(c.in.u32(), uint32(c.s.cfg.MaxIO)))
	f, err := c.currentFile(ctx, id, state4.Read)
	if err != nil {
		return err
	}
	defer c.s.files.put(f)
	var inline []byte
	var n int
	switch {
	case count == 0:
	case c.last() && !c.mustKeep && !c.changed:
		n, err = c.readData(ctx, f.file, off, count)
	default:
		count = min(count, c.s.cfg.MaxList)
		inline = make([]byte, count)
		n, err = f.file.ReadAt(ctx, inline, off)
		inline = inline[:n]
	}
	if err != nil {
		return err
	}
	a, err := f.file.Stat(ctx)
	c.out.boolean(n < count || off+int64(n) >= a.Size)
	c.out.u32(uint32(n))
	c.out.fixed(inline)
	return err
}

func (c *compound) write(ctx context.Context) error {
	id, off, how, data := c.in.stateID(), c.in.offset(), c.in.count(fileSync), c.in.opaque(c.s.cfg.MaxIO)
	if err := c.needObject(fabric.IsDir); err != nil {
		return err
	}
	if off+int64(len(data)) > fabric.MaxFileSize {
		return fabric.TooBig
	}
	verifier := c.current.portal.Verifier() // first, so that the client sees it change if the data is lost
	f, err := c.currentFile(ctx, id, state4.Write)
	if err != nil {
		return err
	}
	defer c.s.files.put(f)
	ch, committed, err := c.writeData(ctx, f.file, data, off, how != unstable)
	c.current.attr = ch.After
	c.out.words(uint32(len(data)), committed)
	c.out.u64(verifier)
	return err
}

func (c *compound) commit(ctx context.Context) error {
	c.in.u64() // the whole file is synced, whatever the range
	c.in.u32()
	if err := c.needObject(fabric.IsDir); err != nil {
		return err
	}
	c.forgetAttrs()
	err := c.current.fs.Sync(ctx, c.current.ino)
	c.out.u64(c.current.portal.Verifier()) // after the sync, so that it reflects any loss before it
	return err
}
