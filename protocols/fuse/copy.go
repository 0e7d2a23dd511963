package fuse

import (
	"context"

	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/spokefs/spokefs/fabric"
)

const (
	// cloneFrom is the length from which a copy is a clone at the hub, which moves no bytes but takes round trips.
	// Shorter copies are read and written locally.
	cloneFrom = 1 << 20
	// maxCopy is the most that one call copies: the reply has 32 bits.
	maxCopy = 1 << 30
)

// CopyFileRange implements fuse.RawFileSystem. It may copy less than it was asked to.
func (f *files) CopyFileRange(cancel <-chan struct{}, in *fuse.CopyFileRangeIn) (uint32, fuse.Status) {
	ctx := f.beginChange(cancel, in.Pid)
	defer ctx.end()
	from := f.handles.file(in.FhIn)
	to := f.handles.file(in.FhOut)
	if from == nil || to == nil {
		return 0, fuse.EBADF
	}
	a, err := from.file.Stat(ctx)
	if err != nil {
		return 0, f.status(err)
	}
	src := fabric.Part{Ino: a.Ino, Off: int64(in.OffIn)}
	if src.Len = min(int64(min(in.Len, maxCopy)), a.Size-src.Off); src.Len <= 0 {
		return 0, fuse.OK
	}
	if src.Len >= cloneFrom {
		err := f.clone(ctx, f.as(ctx, &in.InHeader, to.file.Ino()), to.file, src, int64(in.OffOut))
		switch fabric.CodeOf(err) {
		case fabric.OK:
			return uint32(src.Len), fuse.OK
		case fabric.Unknown, fabric.Fenced: // it may still happen
			return 0, f.status(err)
		}
	}
	p := make([]byte, min(src.Len, cloneFrom))
	n, err := from.file.ReadAt(ctx, p, src.Off)
	if err == nil {
		n, _, err = to.file.WriteAt(ctx, p[:n], int64(in.OffOut))
	}
	return uint32(n), f.status(err)
}

// clone puts a part of a file into another, or the same, at an offset. It fails if the current mode bits
// forbid it, even though the files are open, and if the target changes meanwhile.
func (f *files) clone(ctx context.Context, fs fabric.FS, to fabric.File, src fabric.Part, off int64) error {
	if err := extend(ctx, to, off); err != nil {
		return err
	}
	a, err := to.Stat(ctx)
	if err != nil {
		return err
	}
	// The first part may be empty. Its condition is what makes the size that was just read safe to use.
	parts := []fabric.Part{{Ino: a.Ino, Len: off, Cond: fabric.Cond{Ino: a.Ino, Iver: a.Iver}}, src}
	if end := off + src.Len; end < a.Size {
		parts = append(parts, fabric.Part{Ino: a.Ino, Off: end, Len: -1})
	}
	_, err = fs.Clone(ctx, a.Ino, parts)
	return err
}
