// Package fileops has the operations on ranges of open files that front ends build from several calls.
package fileops

import (
	"context"

	"github.com/spokefs/spokefs/fabric"
)

// CloneFrom is the length from which a copy is a clone at the hub, which moves no bytes but takes round trips.
// Shorter copies are read and written locally.
const CloneFrom = 1 << 20

// Extend makes a file at least size bytes long. Reading the size and then setting it would cut off what
// another site writes in between.
func Extend(ctx context.Context, file fabric.File, size int64) error {
	a, err := file.Stat(ctx)
	if err != nil || a.Size >= size {
		return err
	}
	e, ok := file.(fabric.Extender)
	if !ok {
		return fabric.Unsupported
	}
	_, err = e.Extend(ctx, size)
	return err
}

// Copy copies the part src of from to an offset of to, and returns how much it has copied, which may be less.
func Copy(ctx context.Context, fs fabric.FS, from, to fabric.File, src fabric.Part, off int64) (int64, error) {
	if src.Len >= CloneFrom {
		switch err := Clone(ctx, fs, to, src, off); fabric.CodeOf(err) {
		case fabric.OK:
			return src.Len, nil
		case fabric.Unknown, fabric.Fenced: // it may still happen
			return 0, err
		}
	}
	p := make([]byte, min(src.Len, CloneFrom))
	n, err := from.ReadAt(ctx, p, src.Off)
	if err == nil {
		n, _, err = to.WriteAt(ctx, p[:n], off)
	}
	return int64(n), err
}

// Clone puts a part of a file into another, or the same, at an offset. It fails if the current mode bits
// forbid it, even though the files are open, and if the target changes meanwhile.
func Clone(ctx context.Context, fs fabric.FS, to fabric.File, src fabric.Part, off int64) error {
	if err := Extend(ctx, to, off); err != nil {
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
