package nfs

import (
	"context"
	"strings"

	v4 "github.com/buildbarn/go-xdr/pkg/protocols/nfsv4"

	"github.com/spokefs/spokefs/fabric"
)

// The numbers of RFC 8276, which go-xdr lacks.
const (
	opGetXattr    v4.NfsOpnum4 = 72
	opSetXattr    v4.NfsOpnum4 = 73
	opListXattrs  v4.NfsOpnum4 = 74
	opRemoveXattr v4.NfsOpnum4 = 75

	statusNoXattr     v4.Nfsstat4 = 10095
	statusXattrTooBig v4.Nfsstat4 = 10096

	attrXattrSupport = 82

	accessXattrRead  = 0x40
	accessXattrWrite = 0x80
	accessXattrList  = 0x100
)

// xattrPrefix begins the names that the protocol can carry, and is left out on the wire.
const xattrPrefix = "user."

// xattrModes is by the protocol's numbers.
var xattrModes = [...]fabric.XattrMode{fabric.XattrAny, fabric.XattrCreate, fabric.XattrReplace}

func xattrAccessOf(p fabric.Perm) uint32 {
	bits := uint32(accessXattrList)
	if p&fabric.PermRead != 0 {
		bits |= accessXattrRead
	}
	if p&fabric.PermWrite != 0 {
		bits |= accessXattrWrite
	}
	return bits
}

func (c *compound) getXattr(ctx context.Context) error {
	name := xattrPrefix + c.in.name()
	if err := c.needObject(fabric.NoXattr); err != nil {
		return err
	}
	at := &c.current
	switch got, err := at.fs.Access(ctx, at.ino, fabric.PermRead); { // the FS leaves this check to its front ends
	case err != nil:
		return err
	case got == 0:
		return fabric.Denied
	}
	b, err := c.s.mem.get(ctx, fabric.MaxXattrValue)
	if err != nil {
		return err
	}
	defer c.s.mem.free(b)
	n, err := at.fs.Xattr(ctx, at.ino, name, b.p)
	if err == nil {
		c.out.opaque(b.p[:n])
	}
	return err
}

// listXattrs uses positions in the sorted list as cookies.
func (c *compound) listXattrs(ctx context.Context) (err error) {
	next, size := c.in.u64(), int(c.in.u32())
	if err := c.needHandle(); err != nil {
		return err
	}
	var names []string
	if !c.current.root {
		if names, err = c.current.fs.ListXattr(ctx, c.current.ino); err != nil {
			return err
		}
	}
	const frame = 16 // the cookie, the count and the flag for the end
	var page enc
	var count uint32
	for ; next < uint64(len(names)); next++ {
		name, ok := strings.CutPrefix(names[next], xattrPrefix)
		if !ok || names[next] == fabric.ContentXattr { // a copy of the file must not inherit that one
			continue
		}
		if frame+len(page.p)+4+len(name)+pad(len(name)) > min(size, c.s.cfg.MaxList) {
			break
		}
		page.name(name)
		count++
	}
	end := next >= uint64(len(names))
	if size < frame || count == 0 && !end {
		return status(v4.NFS4ERR_TOOSMALL)
	}
	c.out.u64(next)
	c.out.u32(count)
	c.out.fixed(page.p)
	c.out.boolean(end)
	return nil
}

func (c *compound) setXattr(ctx context.Context) error {
	mode, name, value := xattrModes[c.in.count(len(xattrModes)-1)], xattrPrefix+c.in.name(), c.in.opaque(c.s.cfg.MaxRecord)
	return c.changeXattr(ctx, func(o object) error { return o.fs.SetXattr(ctx, o.ino, name, value, mode) })
}

func (c *compound) removeXattr(ctx context.Context) error {
	name := xattrPrefix + c.in.name()
	return c.changeXattr(ctx, func(o object) error { return o.fs.RemoveXattr(ctx, o.ino, name) })
}

func (c *compound) changeXattr(ctx context.Context, change func(object) error) error {
	if err := c.needObject(fabric.ReadOnly); err != nil {
		return err
	}
	ch := c.current.unchanged(ctx)
	switch err := change(c.once()); {
	case fabric.CodeOf(err) == fabric.TooBig:
		return status(statusXattrTooBig)
	case err != nil:
		return err
	}
	ch.After = c.current.unchanged(ctx).After
	c.out.changeInfo(&ch, false)
	return nil
}
