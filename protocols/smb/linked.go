package smb

import (
	"context"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/spokefs/spokefs/fabric"
)

// A client cannot see that a directory is a link, so it must not change anything through one. Samba follows links by
// itself, and its calls do not say how it came to a file. So such a link gets another target: "../set" reads as
// "../" + linkedPrefix + "set", which names a read-only twin of that directory. The twin has the same parent, so the
// links below it keep their meaning, and the kernel still checks the permissions of each directory on the way.

const (
	linkedPrefix = fabric.HiddenDir + "-linked-"
	// linkedBit marks the inode number of a twin. Real numbers are counted from 1, and do not reach it.
	linkedBit fabric.Ino = 1 << 47
)

func isTwin(ino fabric.Ino) bool { return ino&linkedBit != 0 }

func original(ino fabric.Ino) fabric.Ino { return ino &^ linkedBit }

// twinOf returns the attributes of an inode's twin. The kernel must not cache them, because invalidations name only the
// original. A directory loses its write bits, since Samba reports a failed delete only when the client closes the file.
func twinOf(a fabric.Attr) fabric.Attr {
	a.Ino |= linkedBit
	a.Fresh = 0
	if a.Type == fabric.TypeDir {
		a.Mode &^= 0o222
	}
	return a
}

// namesTwin reports whether an entry is a twin, or would be one if it existed.
func namesTwin(dir fabric.Ino, name string) bool {
	return isTwin(dir) || strings.HasPrefix(name, linkedPrefix)
}

// linkedFS makes what is reached through a link to a directory read-only. The methods that it does not override fail
// for a twin, whose number the file system does not know.
type linkedFS struct{ *sharedFS }

// Lookup implements fabric.FS. The link itself becomes a twin, which is how ReadLink knows it.
func (l linkedFS) Lookup(ctx context.Context, dir fabric.Ino, name string) (fabric.Attr, error) {
	twin := namesTwin(dir, name)
	name, prefixed := strings.CutPrefix(name, linkedPrefix)
	if prefixed && fabric.CheckName(name) != fabric.OK { // a twin of ".." would have the wrong parent
		return fabric.Attr{}, fabric.Denied
	}
	a, err := l.sharedFS.Lookup(ctx, original(dir), name)
	if err == nil && !twin && a.Type == fabric.TypeSymlink {
		twin, err = l.isHiddenLink(ctx, dir, a)
	}
	if err == nil && twin {
		a = twinOf(a)
	}
	return a, err
}

// ReadLink implements fabric.FS.
func (l linkedFS) ReadLink(ctx context.Context, ino fabric.Ino) (string, error) {
	target, err := l.sharedFS.ReadLink(ctx, original(ino))
	if err != nil || !isTwin(ino) {
		return target, err
	}
	names := slices.DeleteFunc(strings.Split(target, "/"), func(name string) bool { return name == "" || name == "." })
	if len(names) == 0 {
		names = []string{"."}
	}
	names[len(names)-1] = linkedPrefix + names[len(names)-1]
	if strings.HasPrefix(target, "/") {
		names[0] = "/" + names[0]
	}
	return strings.Join(names, "/"), nil
}

// Stat implements fabric.FS.
func (l linkedFS) Stat(ctx context.Context, ino fabric.Ino) (fabric.Attr, error) {
	a, err := l.sharedFS.Stat(ctx, original(ino))
	if err == nil && isTwin(ino) {
		a = twinOf(a)
	}
	return a, err
}

// Access implements fabric.FS.
func (l linkedFS) Access(ctx context.Context, ino fabric.Ino, want fabric.Perm) (fabric.Perm, error) {
	got, err := l.sharedFS.Access(ctx, original(ino), want)
	if isTwin(ino) {
		got &^= fabric.PermWrite
	}
	return got, err
}

// ReadDir implements fabric.FS.
func (l linkedFS) ReadDir(ctx context.Context, dir fabric.Ino, from fabric.Pos) iter.Seq2[fabric.Entry, error] {
	return func(yield func(fabric.Entry, error) bool) {
		for e, err := range l.sharedFS.ReadDir(ctx, original(dir), from) {
			if isTwin(dir) {
				e.Attr = twinOf(e.Attr)
			}
			if !yield(e, err) {
				return
			}
		}
	}
}

// Open implements fabric.FS.
func (l linkedFS) Open(ctx context.Context, ino fabric.Ino, m fabric.OpenMode) (fabric.File, error) {
	if isTwin(ino) && m&fabric.OpenWrite != 0 {
		return nil, fabric.ReadOnly
	}
	file, err := l.sharedFS.Open(ctx, original(ino), m)
	if err == nil && isTwin(ino) {
		file = twinFile{file}
	}
	return file, err
}

// twinFile is an open twin.
type twinFile struct{ fabric.File }

// Ino implements fabric.File.
func (f twinFile) Ino() fabric.Ino { return f.File.Ino() | linkedBit }

// Stat implements fabric.File.
func (f twinFile) Stat(ctx context.Context) (fabric.Attr, error) {
	a, err := f.File.Stat(ctx)
	return twinOf(a), err
}

// SetAttr implements fabric.FS.
func (l linkedFS) SetAttr(ctx context.Context, ino fabric.Ino, set fabric.SetAttr) (fabric.Change, error) {
	if isTwin(ino) {
		return fabric.Change{}, fabric.ReadOnly
	}
	return l.sharedFS.SetAttr(ctx, ino, set)
}

// Make implements fabric.FS.
func (l linkedFS) Make(ctx context.Context, dir fabric.Ino, name string, spec fabric.NodeSpec) (fabric.Attr, fabric.Change, error) {
	if namesTwin(dir, name) {
		return fabric.Attr{}, fabric.Change{}, fabric.ReadOnly
	}
	return l.sharedFS.Make(ctx, dir, name, spec)
}

// Link implements fabric.FS.
func (l linkedFS) Link(ctx context.Context, ino, dir fabric.Ino, name string) (fabric.Attr, fabric.Change, error) {
	if isTwin(ino) || namesTwin(dir, name) {
		return fabric.Attr{}, fabric.Change{}, fabric.ReadOnly
	}
	return l.sharedFS.Link(ctx, ino, dir, name)
}

// Rename implements fabric.FS.
func (l linkedFS) Rename(
	ctx context.Context, from fabric.Ino, old string, to fabric.Ino, name string, m fabric.RenameMode,
) (src, dst fabric.Change, err error) {
	if namesTwin(from, old) || namesTwin(to, name) {
		return src, dst, fabric.ReadOnly
	}
	return l.sharedFS.Rename(ctx, from, old, to, name, m)
}

// Remove implements fabric.FS.
func (l linkedFS) Remove(ctx context.Context, dir fabric.Ino, name string, k fabric.RemoveKind, cond fabric.Cond) (fabric.Change, error) {
	if namesTwin(dir, name) {
		return fabric.Change{}, fabric.ReadOnly
	}
	return l.sharedFS.Remove(ctx, dir, name, k, cond)
}

// Clone implements fabric.FS. A twin may be the source of a copy.
func (l linkedFS) Clone(ctx context.Context, dst fabric.Ino, parts []fabric.Part) (fabric.Change, error) {
	parts = slices.Clone(parts)
	for i := range parts {
		parts[i].Ino = original(parts[i].Ino)
		parts[i].Cond.Ino = original(parts[i].Cond.Ino)
	}
	return l.sharedFS.Clone(ctx, dst, parts)
}

// Xattr implements fabric.FS.
func (l linkedFS) Xattr(ctx context.Context, ino fabric.Ino, name string, p []byte) (int, error) {
	return l.sharedFS.Xattr(ctx, original(ino), name, p)
}

// ListXattr implements fabric.FS.
func (l linkedFS) ListXattr(ctx context.Context, ino fabric.Ino) ([]string, error) {
	return l.sharedFS.ListXattr(ctx, original(ino))
}

// SetXattr implements fabric.FS.
func (l linkedFS) SetXattr(ctx context.Context, ino fabric.Ino, name string, value []byte, m fabric.XattrMode) error {
	if isTwin(ino) {
		return fabric.ReadOnly
	}
	return l.sharedFS.SetXattr(ctx, ino, name, value, m)
}

// RemoveXattr implements fabric.FS.
func (l linkedFS) RemoveXattr(ctx context.Context, ino fabric.Ino, name string) error {
	if isTwin(ino) {
		return fabric.ReadOnly
	}
	return l.sharedFS.RemoveXattr(ctx, ino, name)
}

// Lock implements fabric.FS.
func (l linkedFS) Lock(ctx context.Context, ino fabric.Ino, lock fabric.Lock) error {
	return l.sharedFS.Lock(ctx, original(ino), lock)
}

// TryLock implements fabric.FS.
func (l linkedFS) TryLock(ctx context.Context, ino fabric.Ino, lock fabric.Lock) error {
	return l.sharedFS.TryLock(ctx, original(ino), lock)
}

// TestLock implements fabric.FS.
func (l linkedFS) TestLock(ctx context.Context, ino fabric.Ino, lock fabric.Lock) (fabric.Lock, bool, error) {
	return l.sharedFS.TestLock(ctx, original(ino), lock)
}

// Unlock implements fabric.FS.
func (l linkedFS) Unlock(ctx context.Context, ino fabric.Ino, lock fabric.Lock) error {
	return l.sharedFS.Unlock(ctx, original(ino), lock)
}

// Sync implements fabric.FS.
func (l linkedFS) Sync(ctx context.Context, ino fabric.Ino) error {
	return l.sharedFS.Sync(ctx, original(ino))
}

// StatFSAt implements fabric.DirStatFS.
func (l linkedFS) StatFSAt(ctx context.Context, ino fabric.Ino) (fabric.Usage, error) {
	return l.sharedFS.StatFSAt(ctx, original(ino))
}

// ContentID implements fabric.ContentIdentifier.
func (l linkedFS) ContentID(ctx context.Context, ino fabric.Ino, wait time.Duration) (fabric.ContentID, bool, error) {
	return l.sharedFS.ContentID(ctx, original(ino), wait)
}
