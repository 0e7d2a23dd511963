package planfs

import (
	"context"

	"github.com/spokefs/spokefs/fabric"
)

// file is an open plan or result. It implements fabric.ControlFile, and is stale once its draft has
// been removed.
type file struct {
	view *view
	ino  fabric.Ino
	mode fabric.OpenMode
}

func (*file) Control() {}

func (f *file) Ino() fabric.Ino { return f.ino }

func (f *file) Stat(ctx context.Context) (fabric.Attr, error) { return f.view.Stat(ctx, f.ino) }

func (f *file) ReadAt(_ context.Context, p []byte, off int64) (int, error) {
	f.view.set.mu.Lock()
	defer f.view.set.mu.Unlock()
	d, err := f.view.draftLocked(f.ino)
	switch {
	case err != nil:
		return 0, err
	case f.mode&fabric.OpenRead == 0:
		return 0, fabric.Denied
	case off < 0:
		return 0, fabric.Invalid
	}
	text := d.content(f.ino)
	return copy(p, text[min(off, int64(len(text))):]), nil
}

func (f *file) WriteAt(_ context.Context, p []byte, off int64) (int, fabric.Change, error) {
	c, err := f.change(func(d *draft) error { return f.view.set.writeLocked(d, p, off) })
	if err != nil {
		return 0, c, err
	}
	return len(p), c, nil
}

func (f *file) Append(_ context.Context, p []byte) (int64, fabric.Change, error) {
	c, err := f.change(func(d *draft) error { return f.view.set.writeLocked(d, p, int64(len(d.text))) })
	return c.Before.Size, c, err
}

func (f *file) change(apply func(*draft) error) (fabric.Change, error) {
	if f.mode&fabric.OpenWrite == 0 {
		return fabric.Change{}, fabric.Denied
	}
	return f.view.changeDraft(f.ino, apply)
}

func (*file) Punch(context.Context, int64, int64) (fabric.Change, error) {
	return fabric.Change{}, fabric.Unsupported
}

func (f *file) NextData(ctx context.Context, off int64) (start, end int64, err error) {
	a, err := f.Stat(ctx)
	return min(off, a.Size), a.Size, err
}

func (f *file) Sync(ctx context.Context) error { return f.view.Sync(ctx, f.ino) }

// Close submits nothing: NFS closes files whenever they are idle, and FUSE has synced before.
func (*file) Close(context.Context) error { return nil }

// content returns the text of the plan, the greeting or the result, whichever ino names.
func (d *draft) content(ino fabric.Ino) []byte {
	switch {
	case ino != d.ino:
		return d.result
	case d.call != nil:
		return d.call.greeting
	}
	return d.text
}

// isPlanFile reports whether ino is the file into which a plan is written.
func (d *draft) isPlanFile(ino fabric.Ino) bool { return ino == d.ino && d.call == nil }

func (d *draft) attr(ino fabric.Ino) fabric.Attr {
	a := newAttr(ino, fabric.TypeFile, 0o400, d.changed)
	if d.call != nil {
		a.Mode = 0o444 // a client may not know that it is squashed to the owner; Open checks that
	} else if ino == d.ino {
		a.Mode = 0o600
	}
	a.UID, a.GID, a.Size = d.owner.UID, d.owner.GID, int64(len(d.content(ino)))
	a.Used = a.Size
	return a
}

func newAttr(ino fabric.Ino, t fabric.Type, mode uint16, changed fabric.Time) fabric.Attr {
	return fabric.Attr{Ino: ino, Type: t, Mode: mode, Nlink: 1, Atime: changed,
		Mtime: changed, Ctime: changed, Btime: changed, Iver: uint64(changed)}
}
