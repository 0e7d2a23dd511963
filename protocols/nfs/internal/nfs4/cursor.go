package nfs4

import (
	"context"

	v4 "github.com/buildbarn/go-xdr/pkg/protocols/nfsv4"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/protocols/nfs/internal/state4"
	"github.com/spokefs/spokefs/protocols/nfs/internal/vfs"
)

// cursor is the current or the saved file handle of a compound: nothing, the server's root, or an object of a portal.
type cursor struct {
	root bool
	vfs.Object
	handle fabric.Handle
	attr   fabric.Attr // what an earlier operation has learned, unless its Type is TypeNone
	state  state4.StateID
	// reclaimed means that the client has just said that this is a regular file, which it had open.
	reclaimed bool
}

func (at *cursor) empty() bool { return !at.root && at.Portal == nil }

func (at *cursor) file() state4.File {
	return state4.File{Namespace: at.FSID, Ino: at.Ino, Portal: at.Portal.Name(), Handle: at.handle}
}

// needHandle returns an error if the arguments were malformed, or there is no current handle.
func (c *compound) needHandle() error {
	switch {
	case c.In.Bad:
		return errBadXDR
	case c.current.empty():
		return status(v4.NFS4ERR_NOFILEHANDLE)
	}
	return nil
}

// needObject is needHandle for an operation that fails with atRoot in the server's root.
func (c *compound) needObject(atRoot error) error {
	if err := c.needHandle(); err != nil || !c.current.root {
		return err
	}
	return atRoot
}

// needPair is needObject for an operation that also uses the saved handle, which must be of the same portal.
func (c *compound) needPair(atRoot error) error {
	switch err := c.needObject(atRoot); {
	case err != nil:
		return err
	case c.saved.empty():
		return status(v4.NFS4ERR_NOFILEHANDLE)
	case c.saved.root || c.saved.Portal.Name() != c.current.Portal.Name():
		return fabric.CrossDevice
	}
	return nil
}

func (c *compound) forgetAttrs() {
	c.current.attr = fabric.Attr{}
	c.saved.attr = fabric.Attr{}
}

// attrOf returns the attributes of a cursor. An unlinked file stays usable for the clients that have it open.
func (c *compound) attrOf(ctx context.Context, at *cursor) (*fabric.Attr, error) {
	if at.attr.Type != fabric.TypeNone {
		return &at.attr, nil
	}
	if at.root {
		at.attr = c.rootAttr()
		return &at.attr, nil
	}
	c.s.state.lock()
	inUse := c.client.Uses(at.handle)
	a, recalled := c.s.state.recalledAttrLocked(c.client, at.file())
	c.s.state.unlock()
	var err error
	switch {
	case recalled:
	case inUse:
		a, err = at.FS.Stat(ctx, at.Ino)
	default:
		a, err = at.LinkedAttr(ctx)
	}
	if err != nil {
		c.abandon(at.handle, err)
		return nil, err
	}
	at.attr = a
	return &at.attr, nil
}

// abandon ends the client's state on a handle that it can no longer use, since it cannot close or unlock it either.
func (c *compound) abandon(h fabric.Handle, why error) {
	if code := fabric.CodeOf(why); code == fabric.Stale || code == fabric.Denied || code == fabric.BadHandle {
		t := c.s.state.lock()
		defer c.s.state.unlock()
		if id, ok := decodeNextReturn(c.In); ok {
			t.TakeBack(c.client, id)
		}
		t.Abandon(c.client, h)
	}
}

// moveTo makes an inode of the current portal the current handle.
func (c *compound) moveTo(a fabric.Attr) error {
	o, err := c.s.exports.Admit(c.Request, c.current.Portal, a.Ino)
	if err == nil {
		c.current = cursor{Object: o, handle: o.Portal.Handle(a.Ino), attr: a}
	}
	return err
}

func (c *compound) putHandle(ctx context.Context) error {
	h := c.In.Opaque(v4.NFS4_FHSIZE)
	switch {
	case c.In.Bad:
		return errBadXDR
	case string(h) == rootHandle:
		return c.putRoot(ctx)
	case len(h) != fabric.HandleLen:
		return fabric.BadHandle
	}
	o, err := c.s.exports.Resolve(ctx, c.Request, h)
	if err != nil {
		c.abandon(fabric.Handle(h), err)
		return err
	}
	c.current = cursor{Object: o, handle: fabric.Handle(h)}
	return nil
}

func (c *compound) putRoot(context.Context) error {
	c.current = cursor{root: true}
	return nil
}

func (c *compound) getHandle(context.Context) error {
	if c.current.root {
		c.Out.Text(rootHandle)
	} else {
		c.Out.Opaque(c.current.handle[:])
	}
	return c.needHandle()
}

func (c *compound) saveHandle(context.Context) error {
	c.saved = c.current
	return c.needHandle()
}

func (c *compound) restoreHandle(context.Context) error {
	c.current = c.saved
	return c.needHandle()
}
