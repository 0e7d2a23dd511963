package planfs

import (
	"context"
	"slices"

	"github.com/spokefs/spokefs/fabric"
)

// The operations in this file do not apply to virtual inodes, whose numbers must never reach the hub.

func (v *view) Link(ctx context.Context, ino, dir fabric.Ino, name string) (fabric.Attr, fabric.Change, error) {
	if isVirtual(ino) || isVirtual(dir) {
		return fabric.Attr{}, fabric.Change{}, fabric.CrossDevice
	}
	if v.isTop(dir, name) {
		return fabric.Attr{}, fabric.Change{}, fabric.Exist
	}
	return v.FS.Link(ctx, ino, dir, name)
}

func (v *view) Replace(ctx context.Context, ino, dir fabric.Ino, name string, cond fabric.Cond) (fabric.Attr, fabric.Change, error) {
	if isVirtual(ino) || isVirtual(dir) {
		return fabric.Attr{}, fabric.Change{}, fabric.CrossDevice
	}
	if v.isTop(dir, name) {
		return fabric.Attr{}, fabric.Change{}, fabric.Denied
	}
	return v.FS.Replace(ctx, ino, dir, name, cond)
}

// Rename reports CrossDevice, on which mv falls back to copying.
func (v *view) Rename(
	ctx context.Context, from fabric.Ino, old string, to fabric.Ino, name string, m fabric.RenameMode,
) (src, dst fabric.Change, err error) {
	if isVirtual(from) || isVirtual(to) {
		return src, dst, fabric.CrossDevice
	}
	if v.isTop(to, name) {
		return src, dst, fabric.Denied
	}
	if err := v.checkNotTop(ctx, from, old); err != nil {
		return src, dst, err
	}
	return v.FS.Rename(ctx, from, old, to, name, m)
}

func (v *view) Discard(ctx context.Context, ino fabric.Ino) error {
	if isVirtual(ino) {
		return fabric.Invalid
	}
	return v.FS.Discard(ctx, ino)
}

func (v *view) ReadLink(ctx context.Context, ino fabric.Ino) (string, error) {
	if isVirtual(ino) {
		return "", fabric.Invalid
	}
	return v.FS.ReadLink(ctx, ino)
}

func (v *view) Clone(ctx context.Context, dst fabric.Ino, parts []fabric.Part) (fabric.Change, error) {
	if isVirtual(dst) || slices.ContainsFunc(parts, func(p fabric.Part) bool { return isVirtual(p.Ino) }) {
		return fabric.Change{}, fabric.CrossDevice
	}
	return v.FS.Clone(ctx, dst, parts)
}

func (v *view) Xattr(ctx context.Context, ino fabric.Ino, name string, p []byte) (int, error) {
	if isVirtual(ino) {
		return 0, fabric.NoXattr
	}
	return v.FS.Xattr(ctx, ino, name, p)
}

func (v *view) ListXattr(ctx context.Context, ino fabric.Ino) ([]string, error) {
	if isVirtual(ino) {
		return nil, nil
	}
	return v.FS.ListXattr(ctx, ino)
}

func (v *view) SetXattr(ctx context.Context, ino fabric.Ino, name string, value []byte, m fabric.XattrMode) error {
	if isVirtual(ino) {
		return fabric.Unsupported
	}
	return v.FS.SetXattr(ctx, ino, name, value, m)
}

func (v *view) RemoveXattr(ctx context.Context, ino fabric.Ino, name string) error {
	if isVirtual(ino) {
		return fabric.NoXattr
	}
	return v.FS.RemoveXattr(ctx, ino, name)
}

func (v *view) Lock(ctx context.Context, ino fabric.Ino, l fabric.Lock) error {
	if isVirtual(ino) {
		return fabric.Unsupported
	}
	return v.FS.Lock(ctx, ino, l)
}

func (v *view) TryLock(ctx context.Context, ino fabric.Ino, l fabric.Lock) error {
	if isVirtual(ino) {
		return fabric.Unsupported
	}
	return v.FS.TryLock(ctx, ino, l)
}

func (v *view) TestLock(ctx context.Context, ino fabric.Ino, l fabric.Lock) (holder fabric.Lock, free bool, err error) {
	if isVirtual(ino) {
		return holder, true, nil
	}
	return v.FS.TestLock(ctx, ino, l)
}

// Unlock succeeds, because every close of a file calls it.
func (v *view) Unlock(ctx context.Context, ino fabric.Ino, l fabric.Lock) error {
	if isVirtual(ino) {
		return nil
	}
	return v.FS.Unlock(ctx, ino, l)
}
