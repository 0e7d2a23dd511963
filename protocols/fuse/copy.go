package fuse

import (
	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/protocols/internal/fileops"
)

// maxCopy is the most that one call copies: the reply has 32 bits.
const maxCopy = 1 << 30

// CopyFileRange implements fuse.RawFileSystem. It may copy less than it was asked to.
func (f *files) CopyFileRange(cancel <-chan struct{}, in *fuse.CopyFileRangeIn) (uint32, fuse.Status) {
	ctx := f.beginChange(cancel, in.Pid)
	defer ctx.end()
	from := f.handles.file(in.FhIn)
	to := f.handles.file(in.FhOut)
	if from == nil || to == nil {
		return 0, fuse.EBADF
	}
	if to.isFenced() {
		return 0, f.status(fabric.Fenced)
	}
	a, err := from.file.Stat(ctx)
	if err != nil {
		return 0, f.status(err)
	}
	src := fabric.Part{Ino: a.Ino, Off: int64(in.OffIn)}
	if src.Len = min(int64(min(in.Len, maxCopy)), a.Size-src.Off); src.Len <= 0 {
		return 0, fuse.OK
	}
	n, err := fileops.Copy(ctx, f.as(ctx, &in.InHeader, to.file.Ino()), from.file, to.file, src, int64(in.OffOut))
	return uint32(n), f.status(err)
}
