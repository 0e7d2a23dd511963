package nfs4

import (
	"bytes"
	"cmp"
	"context"

	v4 "github.com/buildbarn/go-xdr/pkg/protocols/nfsv4"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/protocols/nfs/internal/rpc"
	"github.com/spokefs/spokefs/protocols/nfs/internal/vfs"
	"github.com/spokefs/spokefs/protocols/nfs/internal/xdr"
)

func (c *compound) getattr(ctx context.Context) error {
	return c.putCurrentAttrs(ctx, &c.Out, decodeBitmap(&c.In))
}

func (c *compound) putCurrentAttrs(ctx context.Context, e *xdr.Encoder, want bitmap) error {
	if err := cmp.Or(c.needHandle(), checkReadable(want)); err != nil {
		return err
	}
	if c.current.reclaimed && want.within(identityAttrs) {
		return c.putAttrs(ctx, e, &c.current.Object, &fabric.Attr{Ino: c.current.Ino, Type: fabric.TypeFile}, want)
	}
	a, err := c.attrOf(ctx, &c.current)
	if err != nil {
		return err
	}
	return c.putAttrs(ctx, e, &c.current.Object, a, want)
}

// compareAttrs decodes attributes, and reports whether the current object has them.
func (c *compound) compareAttrs(ctx context.Context) (same bool, err error) {
	given, values := decodeBitmap(&c.In), c.In.Opaque(rpc.SmallBlock)
	var ours, theirs xdr.Encoder
	switch err := c.putCurrentAttrs(ctx, &ours, given); {
	case err != nil:
		return false, err
	case !given.within(supportedAttrs[c.minor]):
		return false, status(v4.NFS4ERR_ATTRNOTSUPP)
	case given.meets(bitmapOf(v4.FATTR4_RDATTR_ERROR)):
		return false, fabric.Invalid
	}
	encodeBitmap(&theirs, given)
	theirs.Opaque(values)
	return bytes.Equal(ours.Buf, theirs.Buf), nil
}

func (c *compound) verifySame(ctx context.Context) error {
	if same, err := c.compareAttrs(ctx); err != nil || same {
		return err
	}
	return status(v4.NFS4ERR_NOT_SAME)
}

func (c *compound) verifyDifferent(ctx context.Context) error {
	if same, err := c.compareAttrs(ctx); err != nil || !same {
		return err
	}
	return status(v4.NFS4ERR_SAME)
}

func (c *compound) access(ctx context.Context) error {
	want := c.In.Uint32()
	if err := c.needHandle(); err != nil {
		return err
	}
	a, err := c.attrOf(ctx, &c.current)
	if err != nil {
		return err
	}
	const all = fabric.PermRead | fabric.PermWrite | fabric.PermExec
	got := fabric.PermRead | fabric.PermExec
	if !c.current.root {
		if got, err = c.current.FS.Access(ctx, c.current.Ino, all); err != nil {
			return err
		}
	}
	for _, perm := range [...]fabric.Perm{all, got} { // what was checked, and what is allowed
		bits := vfs.AccessOf(a.Type == fabric.TypeDir, perm)
		if c.minor >= 2 {
			bits |= xattrAccessOf(perm)
		}
		c.Out.Uint32(want & bits)
	}
	return nil
}
