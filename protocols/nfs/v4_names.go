package nfs

import (
	"cmp"
	"context"

	v4 "github.com/buildbarn/go-xdr/pkg/protocols/nfsv4"

	"github.com/spokefs/spokefs/fabric"
)

// checkComponent validates a name. Names need not be UTF-8, since the other protocols allow any bytes.
func checkComponent(name string) error {
	switch code := fabric.CheckName(name); {
	case code == fabric.OK:
		return nil
	case code == fabric.Invalid && name != "":
		return status(v4.NFS4ERR_BADNAME)
	default:
		return code
	}
}

// changeInfo appends a change_info4.
func (e *enc) changeInfo(ch *fabric.Change, atomic bool) {
	e.boolean(atomic)
	e.u64(uint64(ch.Before.Ctime))
	e.u64(uint64(ch.After.Ctime))
}

// descend makes an entry of the current directory the current handle.
func (c *compound) descend(ctx context.Context, name string) error {
	if c.current.root {
		return c.enterPortal(name)
	}
	a, err := c.current.fs.Lookup(ctx, c.current.ino, name)
	if err == nil {
		return c.moveTo(a)
	}
	if fabric.CodeOf(err) == fabric.NotDir {
		if dir := c.current.stat(ctx); dir != nil && dir.Type == fabric.TypeSymlink {
			return status(v4.NFS4ERR_SYMLINK)
		}
	}
	return err
}

func (c *compound) lookup(ctx context.Context) error {
	name := c.in.name()
	if err := cmp.Or(c.needHandle(), checkComponent(name)); err != nil {
		return err
	}
	return c.descend(ctx, name)
}

func (c *compound) lookupParent(ctx context.Context) error {
	if err := c.needObject(fabric.NotExist); err != nil {
		return err
	}
	if c.current.ino == c.current.fs.Root() {
		return c.putRoot(ctx)
	}
	return c.descend(ctx, "..")
}

func (c *compound) securityOfName(ctx context.Context) error { return c.security(c.lookup(ctx)) }

func (c *compound) securityOfHandle(ctx context.Context) error {
	if ofParent := c.in.boolean(); ofParent {
		return c.security(c.lookupParent(ctx))
	}
	return c.security(c.needHandle())
}

// security lists the flavours of credentials unless the search for the object has failed. It uses up the current handle.
func (c *compound) security(searchErr error) error {
	c.current = cursor{}
	c.out.words(1, authSys)
	return searchErr
}

func (c *compound) readlink(ctx context.Context) error {
	if err := c.needObject(fabric.Invalid); err != nil {
		return err
	}
	target, err := c.current.fs.ReadLink(ctx, c.current.ino)
	c.out.name(target)
	return err
}

// create makes anything but a regular file, which OPEN makes.
func (c *compound) create(ctx context.Context) error {
	var spec fabric.NodeSpec
	switch v4.NfsFtype4(c.in.u32()) {
	case v4.NF4DIR:
		spec.Type = fabric.TypeDir
	case v4.NF4LNK:
		spec = fabric.NodeSpec{Type: fabric.TypeSymlink, Target: c.in.name()}
	case v4.NF4BLK:
		spec = fabric.NodeSpec{Type: fabric.TypeBlock, Rdev: c.in.u64()}
	case v4.NF4CHR:
		spec = fabric.NodeSpec{Type: fabric.TypeChar, Rdev: c.in.u64()}
	case v4.NF4SOCK:
		spec.Type = fabric.TypeSocket
	case v4.NF4FIFO:
		spec.Type = fabric.TypeFifo
	}
	name := c.in.name()
	set, given, err := c.newAttrs()
	if err := cmp.Or(c.needObject(fabric.ReadOnly), checkComponent(name), err); err != nil {
		return err
	}
	if spec.Type == fabric.TypeNone {
		return status(v4.NFS4ERR_BADTYPE)
	}
	dir := c.once()
	a, ch, err := dir.makeInode(ctx, name, spec, set)
	if err != nil {
		return err
	}
	c.changed = true
	c.out.changeInfo(&ch, true)
	c.out.bitmap(given)
	return c.moveTo(a)
}

func (c *compound) remove(ctx context.Context) error {
	name := c.in.name()
	if err := cmp.Or(c.needObject(fabric.ReadOnly), checkComponent(name)); err != nil {
		return err
	}
	ch, err := c.once().fs.Remove(ctx, c.current.ino, name, fabric.RemoveAny, fabric.Cond{})
	c.out.changeInfo(&ch, true)
	return err
}

func (c *compound) rename(ctx context.Context) error {
	old, name := c.in.name(), c.in.name()
	if err := cmp.Or(c.needPair(fabric.ReadOnly), checkComponent(old), checkComponent(name)); err != nil {
		return err
	}
	src, dst, err := c.once().fs.Rename(ctx, c.saved.ino, old, c.current.ino, name, fabric.RenameReplace)
	if dst.After.Type == fabric.TypeNone {
		dst = src // one directory, one change
	}
	c.out.changeInfo(&src, true)
	c.out.changeInfo(&dst, true)
	return err
}

func (c *compound) link(ctx context.Context) error {
	name := c.in.name()
	if err := cmp.Or(c.needPair(fabric.ReadOnly), checkComponent(name)); err != nil {
		return err
	}
	a, ch, err := c.once().fs.Link(ctx, c.saved.ino, c.current.ino, name)
	c.saved.attr = a
	c.out.changeInfo(&ch, true)
	return err
}
