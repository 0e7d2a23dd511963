package nfs4

import (
	"cmp"
	"context"

	v4 "github.com/buildbarn/go-xdr/pkg/protocols/nfsv4"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/protocols/nfs/internal/rpc"
	"github.com/spokefs/spokefs/protocols/nfs/internal/state4"
	"github.com/spokefs/spokefs/protocols/nfs/internal/vfs"
)

// callerKey identifies a file together with the caller, as the portal's present rules see them.
func (c *compound) callerKey(at *cursor) vfs.FileKey {
	return c.s.files.Key(at.Portal.Name(), at.Ino, &at.Who, 0)
}

// checkUse checks that a stateid allows reading or writing. It returns the open's file, which the caller must put, if there
// is one and the same caller has opened it through the same tree.
func (c *compound) checkUse(ctx context.Context, at *cursor, id state4.StateID, use state4.Access) (*vfs.OpenFile, error) {
	for {
		f, unopened, err := c.findUse(at, id, use)
		if unopened == nil {
			return f, err
		}
		if err := c.s.reopen(ctx, unopened); err != nil {
			return nil, err
		}
	}
}

// findUse is checkUse, but leaves it to the caller to open a reclaimed file.
func (c *compound) findUse(at *cursor, id state4.StateID, use state4.Access) (f *vfs.OpenFile, unopened *reclaimedUse, err error) {
	key := c.callerKey(at)
	cs := c.s.state
	t := cs.lock()
	defer cs.unlock()
	var s *state4.State
	if id != anonymousState && id != bypassState {
		if s, err = c.findLocked(at, id, state4.AnyKind); err != nil {
			return nil, nil, err
		}
		open := s.Open
		if s.Kind == state4.Delegation { // clients prefer its stateid even while they have the file open
			open = cs.loans[s].open
		}
		f = cs.opens[openUse{open, use}]
		unopened = cs.reclaimed[openUse{open, use}]
	}
	if err := t.CheckUse(s, at.file().FileID, use); err != nil || f == nil || f.Key != key || vfs.Outdated(f.Via) {
		return nil, unopened, err
	}
	return cs.files.Retain(f), nil, nil
}

// fileFor returns a file to read or write under a stateid, which the caller must put. Without an open of its own, the
// caller is checked as in version 3.
func (c *compound) fileFor(ctx context.Context, at *cursor, id state4.StateID, use state4.Access) (*vfs.OpenFile, error) {
	if use == state4.Write {
		if _, err := c.relyOnClaim(ctx, fenced); err != nil {
			return nil, err
		}
	}
	f, err := c.checkUse(ctx, at, id, use)
	if err != nil {
		return nil, err
	}
	if f == nil {
		if f, err = c.s.files.Open(ctx, &at.Object, openMode(use)); fabric.CodeOf(err) == fabric.Invalid {
			err = cmp.Or(c.needRegular(ctx, at), err)
		}
	}
	if err != nil || use == state4.Read {
		return f, err
	}
	c.forgetAttrs()
	if at.Policy.ReadOnly && !fabric.IsControlFile(f.File) {
		err = fabric.ReadOnly
	} else {
		err = c.s.locks.CheckWrite(ctx, c.client.Machine.Home, at.Portal, at.Ino)
	}
	if err != nil {
		c.s.files.Put(f)
		return nil, err
	}
	return f, nil
}

// currentFile is fileFor for the current handle, after all arguments have been decoded.
func (c *compound) currentFile(ctx context.Context, id state4.StateID, use state4.Access) (*vfs.OpenFile, error) {
	if err := c.needObject(fabric.IsDir); err != nil {
		return nil, err
	}
	return c.fileFor(ctx, &c.current, id, use)
}

// read sends its data without a copy if it ends the compound, as it does with real clients. Otherwise it reads less.
func (c *compound) read(ctx context.Context) error {
	id, off, count := decodeStateID(&c.In), decodeOffset(&c.In), int(min(c.In.Uint32(), uint32(c.s.cfg.MaxIO)))
	f, err := c.currentFile(ctx, id, state4.Read)
	if err != nil {
		return err
	}
	defer c.s.files.Put(f)
	var inline []byte
	var n int
	switch {
	case count == 0:
	case c.last() && !c.mustKeep && !c.changed:
		c.Postpone = c.postponeRead
		n, err = c.ReadData(ctx, f.File, off, count)
	default:
		count = min(count, c.s.cfg.MaxList)
		inline = make([]byte, count)
		n, err = f.File.ReadAt(ctx, inline, off)
		inline = inline[:n]
	}
	if err != nil {
		return err
	}
	a, err := f.File.Stat(ctx)
	c.Out.Bool(n < count || off+int64(n) >= a.Size)
	c.Out.Uint32(uint32(n))
	c.Out.Fixed(inline)
	return err
}

// postponeRead replaces the result of the final READ by one that tells the client to try again.
func (c *compound) postponeRead(r *rpc.Request) {
	const later = uint32(v4.NFS4ERR_DELAY)
	r.Out.Buf = r.Out.Buf[:c.statusAt]
	r.Out.Uint32(later)
	r.Out.Set(c.start, later)
}

func (c *compound) write(ctx context.Context) error {
	id, off, how, data := decodeStateID(&c.In), decodeOffset(&c.In), c.In.Count(vfs.FileSync), c.In.Opaque(c.s.cfg.MaxIO)
	if err := c.needObject(fabric.IsDir); err != nil {
		return err
	}
	if off+int64(len(data)) > fabric.MaxFileSize {
		return fabric.TooBig
	}
	verifier := c.current.Portal.Verifier() // first, so that the client sees it change if the data is lost
	f, err := c.currentFile(ctx, id, state4.Write)
	if err != nil {
		return err
	}
	defer c.s.files.Put(f)
	ch, committed, err := c.WriteData(ctx, f.File, data, off, how != vfs.Unstable)
	c.current.attr = ch.After
	c.Out.Words(uint32(len(data)), committed)
	c.Out.Uint64(verifier)
	return err
}

func (c *compound) commit(ctx context.Context) error {
	c.In.Uint64() // the whole file is synced, whatever the range
	c.In.Uint32()
	if err := c.needObject(fabric.IsDir); err != nil {
		return err
	}
	c.forgetAttrs()
	err := c.Commit(ctx, &c.current.Object)
	c.Out.Uint64(c.current.Portal.Verifier()) // after the sync, so that it reflects any loss before it
	return err
}
