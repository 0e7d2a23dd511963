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
	"github.com/spokefs/spokefs/internal/notice"
	"github.com/spokefs/spokefs/internal/plural"
)

// Restore copies a file or tree from a snapshot to a path, sharing its content. Files at the destination are
// replaced one by one, each atomically; files that the snapshot lacks stay. Hard links within the tree are kept.
// It changes nothing if a name has a file of a type that it cannot replace. It passes over the files whose content is lost,
// and then returns Corrupt. A restore in place also brings back the missing directories above the path.
func Restore(ctx context.Context, fs fabric.FS, snapshot, from, to string) error {
	return Past{FS: fs}.Restore(ctx, snapshot, from, to)
}

// Restore is the function Restore with what p knows.
func (p Past) Restore(ctx context.Context, snapshot, from, to string) error {
	along, err := p.find(ctx, snapshot, from)
	if err != nil {
		return err
	}
	was := along[len(along)-1]
	r := &restorer{fs: p.FS, overwriting: p.Overwriting, withAccess: p.WithAccess, linked: map[fabric.Ino]fabric.Ino{}}
	defer r.reportNarrowed(ctx)
	inPlace := slices.Equal(Split(from), Split(to))
	if inPlace {
		r.recreated = p.Recreated
	}
	if err := r.noteLeftBehind(ctx, along, Split(from), Split(to)); err != nil {
		return err
	}
	to = "/" + strings.Join(Split(to), "/")
	if to == "/" {
		if was.Type != fabric.TypeDir {
			return withOp("restore "+from+" to /", fabric.IsDir)
		}
		root, err := p.FS.Stat(ctx, p.FS.Root())
		if err == nil {
			err = r.prepare(ctx, was, root, to)
		}
		if err != nil {
			return err
		}
		return cmp.Or(incomplete(r.finish(ctx, r.restoreAll(ctx, was.Ino, p.FS.Root(), "/"))), r.lostError())
	}
	dir, _, err := lookupParent(ctx, p.FS, to)
	switch missing := fabric.CodeOf(err) == fabric.NotExist; {
	case missing && inPlace:
		dir, err = r.restoreParents(ctx, Split(path.Dir(to)), along[:len(along)-1])
	case missing:
		return &fabric.Error{Op: path.Dir(to), Code: fabric.NotExist, Err: errNoDestination}
	}
	if err != nil {
		return err
	}
	now, err := p.FS.Lookup(ctx, dir.Ino, path.Base(to))
	if err == nil {
		err = r.prepare(ctx, was, now, to)
	} else if isMissing(err) {
		err = nil
	}
	if err != nil {
		return err
	}
	err = r.finish(ctx, r.restore(ctx, was, dir.Ino, to))
	if was.Type == fabric.TypeDir {
		err = incomplete(err)
	}
	return cmp.Or(err, r.lostError())
}

var errNoDestination = errors.New("the destination's directory must exist, so create or restore it first")

// restoreParents makes the directories of a path that are missing, and returns the last. along has the last few of them as
// the snapshot does. Those above the snapshot's own directory are unknown, and get the defaults of MkdirAll.
func (r *restorer) restoreParents(ctx context.Context, names []string, along []fabric.Attr) (fabric.Attr, error) {
	dir, to := fabric.Attr{Ino: r.fs.Root()}, "/"
	for i, name := range names {
		to = path.Join(to, name)
		was := fabric.Attr{Mode: 0o755}
		if at := len(along) - len(names) + i; at >= 0 {
			var err error
			if was, err = r.narrowed(ctx, along[at], to); err != nil {
				return dir, withOp("restore "+to, err)
			}
		}
		next, _, err := r.fs.Make(ctx, dir.Ino, name, fabric.NodeSpec{Type: fabric.TypeDir, Mode: was.Mode})
		switch {
		case fabric.CodeOf(err) == fabric.Exist:
			next, err = r.fs.Lookup(ctx, dir.Ino, name)
		case err == nil && was.Ino != 0:
			err = cmp.Or(copyAttrs(ctx, r.fs, was, next.Ino), r.noteDir(ctx, was, next, to))
		case err == nil:
			notice.Send(ctx, fmt.Sprintf("%+.200q lies above the snapshot, so it has come back with the mode 755, and without its "+
				"owner or quota; see 'spokefs set-access'", to))
		}
		if err != nil {
			return next, withOp("restore "+to, err)
		}
		dir = next
	}
	return dir, nil
}

// noteDir calls Past.Recreated if a directory is not the one that the snapshot has.
func (r *restorer) noteDir(ctx context.Context, was, now fabric.Attr, to string) error {
	if r.recreated == nil || was.Ino.Live() == now.Ino {
		return nil
	}
	return r.recreated(ctx, was, now, to)
}

// incomplete marks an error that has stopped the restore of a tree.
func incomplete(err error) error {
	return withOp("the restore is incomplete, and may have replaced some files", err)
}

// maxLinked bounds the files with several names that a restore remembers. Beyond that, each name gets its own file.
const maxLinked = 1 << 20

type restorer struct {
	fs          fabric.FS
	linked      map[fabric.Ino]fabric.Ino                                          // the copies of files that have several names
	recreated   func(ctx context.Context, was, now fabric.Attr, path string) error // may be nil
	overwriting func(context.Context) error                                        // may be nil
	pauses      int                                                                // for reservations
	// leftBehind has the directories that limit the copies whose paths have topDepth names.
	leftBehind []fabric.Permissions
	topDepth   int
	withAccess bool // as in Past

	mu               sync.Mutex // guards the fields below
	postponed        []postponedFile
	lost             int // files whose content is lost
	firstLost        error
	changed          int      // paths that differ from the snapshot's
	firstChanged     []string // sorted
	withheld, closed tally    // paths without some of their access; those that were a bucket's directory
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
	what := fmt.Sprintf("all is restored but %s whose content in the snapshot is lost, such as", plural.Count(r.lost, "file"))
	return withOp(what, r.firstLost)
}

// restore recreates a snapshot's file or tree at the path to, which is in dir.
func (r *restorer) restore(ctx context.Context, was fabric.Attr, dir fabric.Ino, to string) (err error) {
	had := was.Permissions()
	if was, err = r.narrowed(ctx, was, to); err != nil {
		return withOp("restore "+to, err)
	}
	defer func() { r.noteNarrowed(ctx, was, had, to) }()
	name := path.Base(to)
	spec := fabric.NodeSpec{Type: was.Type, Mode: was.Mode, Rdev: was.Rdev}
	switch was.Type {
	case fabric.TypeFile:
		err := r.restoreFile(ctx, was, dir, name)
		if fabric.CodeOf(err) == fabric.Quota && r.postpone(ctx, was, dir, to) {
			return nil
		}
		return r.passOverIfLost(to, err)
	case fabric.TypeSymlink:
		if spec.Target, err = r.fs.ReadLink(ctx, was.Ino); err != nil {
			return err
		}
	}
	made, err := r.makeOrReuse(ctx, was, dir, name, spec)
	if err == nil && was.Type == fabric.TypeDir {
		was = r.keptClosed(ctx, was, made)
		err = r.noteDir(ctx, was, made, to)
	}
	if err == nil && was.Type == fabric.TypeDir && !made.Permissions().IsWithin(was.Permissions()) { // before it is filled
		closed := made.Permissions().NarrowedTo(was.Type, was.Permissions())
		_, err = r.fs.SetAttr(ctx, made.Ino, fabric.SetAttr{Set: fabric.SetMode, Mode: closed.Mode})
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

// makeOrReuse returns a directory, link or special file as spec describes it.
func (r *restorer) makeOrReuse(
	ctx context.Context, was fabric.Attr, dir fabric.Ino, name string, spec fabric.NodeSpec,
) (fabric.Attr, error) {
	made, _, err := r.fs.Make(ctx, dir, name, spec)
	if code := fabric.CodeOf(err); code != fabric.Exist && code != fabric.Quota {
		return made, err
	}
	now, missing := r.fs.Lookup(ctx, dir, name)
	switch {
	case missing != nil:
		return made, err
	case now.Type != was.Type:
		return now, fmt.Errorf("a file of another type has that name: %w", fabric.Exist)
	case was.Type == fabric.TypeDir, now.Ino == was.Ino.Live(): // a link keeps its target for life
		return now, nil
	}
	return r.replaceNode(ctx, dir, name, spec)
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

// copyAttrs gives an inode the owner, mode, times and extended attributes of another.
func copyAttrs(ctx context.Context, fs fabric.FS, was fabric.Attr, ino fabric.Ino) error {
	names, err := fs.ListXattr(ctx, was.Ino)
	if err != nil {
		return err
	}
	for _, name := range names {
		if strings.HasPrefix(name, fabric.RulesXattrPrefix) { // access that was withdrawn stays so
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
