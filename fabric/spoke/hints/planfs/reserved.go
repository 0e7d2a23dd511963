package planfs

import (
	"context"
	"iter"

	"github.com/spokefs/spokefs/fabric"
)

// isTop reports whether a name in a directory is that of the virtual directory. Nothing can be given that name.
func (v *view) isTop(dir fabric.Ino, name string) bool { return name == DirName && dir == v.Root() }

// isFrontEndState reports whether a real entry with that name is the directory of S3's uploads, which stays out of sight.
// Any other was stored by a user, who can still read, rename and remove it.
func isFrontEndState(a *fabric.Attr) bool {
	return a.Type == fabric.TypeDir && a.UID == 0 && a.Mode&fabric.ModePerm == 0o711
}

// checkNotTop returns Denied if a name in a directory leads to the virtual directory.
func (v *view) checkNotTop(ctx context.Context, dir fabric.Ino, name string) error {
	if !v.isTop(dir, name) {
		return nil
	}
	a, err := v.Lookup(ctx, dir, name)
	if err == nil && a.Ino == topIno {
		return fabric.Denied
	}
	return err
}

// readRoot lists the portal's root without the state of front ends.
func (v *view) readRoot(ctx context.Context, from fabric.Pos) iter.Seq2[fabric.Entry, error] {
	return func(yield func(fabric.Entry, error) bool) {
		for e, err := range v.FS.ReadDir(ctx, v.Root(), from) {
			if err == nil && v.checkNotTop(ctx, v.Root(), e.Name) == fabric.Denied {
				continue
			}
			if !yield(e, err) {
				return
			}
		}
	}
}
