package fsutil

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"sync"

	"github.com/spokefs/spokefs/fabric"
)

// Restore copies a file or tree from a snapshot to a path, sharing its content. Files at the destination are
// replaced one by one, each atomically; files that the snapshot lacks stay. Hard links within the tree are kept.
// It changes nothing if a name has a file of a type that it cannot replace. It passes over the files whose content is lost,
// and then returns Corrupt.
func Restore(ctx context.Context, fs fabric.FS, snapshot, from, to string) error {
	all, err := snapshotsAlong(ctx, fs, Split(from))
	if err != nil {
		return err
	}
	i := slices.IndexFunc(all, func(c covering) bool { return c.Name == snapshot })
	if i < 0 {
		return &fabric.Error{Op: fmt.Sprintf("snapshot %q of %s", snapshot, from), Code: fabric.NotExist, Err: errNoSnapshot}
	}
	was, err := all[i].find(ctx, fs)
	if fabric.CodeOf(err) == fabric.NotExist {
		return &fabric.Error{Op: from, Code: fabric.NotExist, Err: fmt.Errorf("snapshot %q has no such path", snapshot)}
	}
	if err != nil {
		return withOp(fmt.Sprintf("%s in snapshot %q", from, snapshot), err)
	}
	r := &restorer{fs: fs, linked: map[fabric.Ino]fabric.Ino{}}
	if len(Split(to)) == 0 {
		if err := r.checkAll(ctx, was.Ino, fs.Root(), "/"); err != nil {
			return err
		}
		return cmp.Or(incomplete(r.restoreAll(ctx, was.Ino, fs.Root(), "/")), r.lostError())
	}
	to = "/" + strings.Join(Split(to), "/")
	dir, _, err := lookupParent(ctx, fs, to)
	if fabric.CodeOf(err) == fabric.NotExist {
		return &fabric.Error{Op: path.Dir(to), Code: fabric.NotExist, Err: errNoDestination}
	}
	if err != nil {
		return err
	}
	if err := r.check(ctx, was, dir.Ino, to); err != nil {
		return err
	}
	if err = r.restore(ctx, was, dir.Ino, to); was.Type == fabric.TypeDir {
		err = incomplete(err)
	}
	return cmp.Or(err, r.lostError())
}

var errNoSnapshot = errors.New("'spokefs snapshot list' shows the snapshots and their directories")

var errNoDestination = errors.New("the destination's directory must exist, so create or restore it first")

// incomplete marks an error that has stopped the restore of a tree.
func incomplete(err error) error {
	return withOp("the restore is incomplete, and may have replaced some files", err)
}

// check returns an error if something at or below the path to, which is in dir, is in the way of a snapshot's file or tree.
func (r *restorer) check(ctx context.Context, was fabric.Attr, dir fabric.Ino, to string) error {
	now, err := r.fs.Lookup(ctx, dir, path.Base(to))
	switch {
	case isMissing(err):
		return nil
	case err != nil:
		return withOp("restore "+to, err)
	case now.Type != was.Type && (was.Type != fabric.TypeFile || now.Type == fabric.TypeDir):
		return withOp("restore "+to, fmt.Errorf("a file of another type has that name, so nothing was restored: %w", fabric.Exist))
	case was.Type == fabric.TypeDir:
		return r.checkAll(ctx, was.Ino, now.Ino, to)
	}
	return nil
}

func (r *restorer) checkAll(ctx context.Context, was, dir fabric.Ino, to string) error {
	return forEachEntry(ctx, r.fs, was, func(a fabric.Attr) bool { return a.Type != fabric.TypeDir },
		func(e fabric.Entry) error { return r.check(ctx, e.Attr, dir, path.Join(to, e.Name)) })
}

// maxLinked bounds the files with several names that a restore remembers. Beyond that, each name gets its own file.
const maxLinked = 1 << 20

type restorer struct {
	fs     fabric.FS
	linked map[fabric.Ino]fabric.Ino // the copies of files that have several names

	mu        sync.Mutex // guards the fields below
	lost      int        // files whose content is lost
	firstLost error
}

// passOverIfLost returns an error of a file's restore, unless it says that the file's content is lost.
func (r *restorer) passOverIfLost(to string, err error) error {
	if fabric.CodeOf(err) != fabric.Corrupt {
		return withOp("restore "+to, err)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.lost++
	r.firstLost = cmp.Or(r.firstLost, withOp(fmt.Sprintf("%q", to), err))
	return nil
}

func (r *restorer) lostError() error {
	if r.lost == 0 {
		return nil
	}
	what := fmt.Sprintf("all is restored but %d files whose content in the snapshot is lost, which 'spokefs fsck' names", r.lost)
	return withOp(what, r.firstLost)
}

// restore recreates a snapshot's file or tree at the path to, which is in dir.
func (r *restorer) restore(ctx context.Context, was fabric.Attr, dir fabric.Ino, to string) (err error) {
	name := path.Base(to)
	spec := fabric.NodeSpec{Type: was.Type, Mode: was.Mode, Rdev: was.Rdev}
	switch was.Type {
	case fabric.TypeFile:
		return r.passOverIfLost(to, r.restoreFile(ctx, was, dir, name))
	case fabric.TypeSymlink:
		if spec.Target, err = r.fs.ReadLink(ctx, was.Ino); err != nil {
			return err
		}
	}
	made, _, err := r.fs.Make(ctx, dir, name, spec)
	if fabric.CodeOf(err) == fabric.Exist {
		if made, err = r.fs.Lookup(ctx, dir, name); err == nil && made.Type != was.Type {
			err = fmt.Errorf("a file of another type has that name: %w", fabric.Exist)
		} else if err == nil && was.Type != fabric.TypeDir {
			made, err = r.replaceNode(ctx, dir, name, spec)
		}
	}
	if err != nil {
		return withOp("restore "+to, err)
	}
	if was.Type == fabric.TypeDir {
		if err := r.restoreAll(ctx, was.Ino, made.Ino, to); err != nil {
			return err
		}
	}
	return withOp("restore "+to, copyAttrs(ctx, r.fs, was, made.Ino))
}

// replaceNode replaces a symbolic link or a special file. Only regular files can be made without a name.
func (r *restorer) replaceNode(ctx context.Context, dir fabric.Ino, name string, spec fabric.NodeSpec) (fabric.Attr, error) {
	temporary := ".restore-" + rand.Text()
	made, _, err := r.fs.Make(ctx, dir, temporary, spec)
	if err != nil {
		return made, err
	}
	if _, _, err = r.fs.Rename(ctx, dir, temporary, dir, name, fabric.RenameReplace); err != nil {
		r.fs.Remove(context.WithoutCancel(ctx), dir, temporary, fabric.RemoveFile, fabric.Cond{})
	}
	return made, err
}

func (r *restorer) restoreFile(ctx context.Context, was fabric.Attr, dir fabric.Ino, name string) error {
	if first := r.linked[was.Ino]; first != 0 {
		// The first copy may be under another quota, or have been removed meanwhile.
		if _, _, err := r.fs.Replace(ctx, first, dir, name, fabric.Cond{}); err == nil {
			return nil
		}
	}
	made, _, err := r.fs.Make(ctx, dir, "", fabric.NodeSpec{Type: fabric.TypeFile, Mode: was.Mode})
	if err != nil {
		return err
	}
	if _, err = r.fs.Clone(ctx, made.Ino, []fabric.Part{{Ino: was.Ino, Len: -1}}); err == nil {
		if err = copyAttrs(ctx, r.fs, was, made.Ino); err == nil {
			_, _, err = r.fs.Replace(ctx, made.Ino, dir, name, fabric.Cond{})
		}
	}
	if err != nil {
		r.fs.Discard(context.WithoutCancel(ctx), made.Ino) // if this fails, the file is freed with the session
	} else if was.Nlink > 1 && len(r.linked) < maxLinked {
		r.linked[was.Ino] = made.Ino
	}
	return err
}

// restoreAll restores the entries of a directory. Files with one name are restored in parallel, so that they share the
// hub's commits.
func (r *restorer) restoreAll(ctx context.Context, was, dir fabric.Ino, to string) error {
	return forEachEntry(ctx, r.fs, was, func(a fabric.Attr) bool { return a.Type == fabric.TypeFile && a.Nlink == 1 },
		func(e fabric.Entry) error { return r.restore(ctx, e.Attr, dir, path.Join(to, e.Name)) })
}

// copyAttrs gives an inode the owner, mode, times and extended attributes of another.
func copyAttrs(ctx context.Context, fs fabric.FS, was fabric.Attr, ino fabric.Ino) error {
	names, err := fs.ListXattr(ctx, was.Ino)
	if err != nil {
		return err
	}
	for _, name := range names {
		if strings.HasPrefix(name, "trusted.spokefs.") { // S3 policies and ACLs: access that was withdrawn stays so
			continue
		}
		value := make([]byte, fabric.MaxXattrValue)
		n, err := fs.Xattr(ctx, was.Ino, name, value)
		if err != nil {
			return err
		}
		if err := fs.SetXattr(ctx, ino, name, value[:n], fabric.XattrAny); err != nil {
			return err
		}
	}
	if _, err := fs.SetAttr(ctx, ino, fabric.SetAttr{Set: fabric.SetUID | fabric.SetGID, UID: was.UID, GID: was.GID}); err != nil {
		return err
	}
	_, err = fs.SetAttr(ctx, ino, fabric.SetAttr{
		Set: fabric.SetMode | fabric.SetAtime | fabric.SetMtime, Mode: was.Mode, Atime: was.Atime, Mtime: was.Mtime,
	})
	return err
}
