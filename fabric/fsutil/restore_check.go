package fsutil

import (
	"context"
	"fmt"
	"path"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/internal/notice"
)

// namedChanges is how many of the paths that it replaces a restore names.
const namedChanges = 20

// Preview is what a restore would replace.
type Preview struct {
	Exists   bool     // the destination does
	Replaced int      // paths that differ from the snapshot's
	Paths    []string // the first few of those
}

// Preview makes the checks of Restore, and changes nothing.
func (p Past) Preview(ctx context.Context, snapshot, from, to string) (Preview, error) {
	along, err := p.find(ctx, snapshot, from)
	if err != nil {
		return Preview{}, err
	}
	r := &restorer{fs: p.FS, withAccess: p.WithAccess}
	if err := r.noteLeftBehind(ctx, along, Split(from), Split(to)); err != nil {
		return Preview{}, err
	}
	if dir := path.Dir(path.Join("/", to)); !slices.Equal(Split(from), Split(to)) {
		if _, err := Lookup(ctx, p.FS, dir); fabric.CodeOf(err) == fabric.NotExist {
			return Preview{}, &fabric.Error{Op: dir, Code: fabric.NotExist, Err: errNoDestination}
		}
	}
	now, err := Lookup(ctx, p.FS, to)
	if err != nil {
		return Preview{}, ignoreMissing(err)
	}
	err = r.check(ctx, along[len(along)-1], now, path.Join("/", to))
	return Preview{Exists: true, Replaced: r.changed, Paths: r.firstChanged}, err
}

// prepare precedes a restore to a path that exists. It fails if something is in the way, and otherwise says what
// will be replaced.
func (r *restorer) prepare(ctx context.Context, was, now fabric.Attr, to string) error {
	if err := r.check(ctx, was, now, to); err != nil {
		return err
	}
	if r.overwriting != nil && !r.isEmptyDir(ctx, now) {
		if err := r.overwriting(ctx); err != nil {
			return withOp("nothing was restored", err)
		}
	}
	what := "the restore replaces newer versions of these"
	if r.changed > len(r.firstChanged) {
		what = fmt.Sprintf("the restore replaces newer versions of %d paths, such as", r.changed)
	}
	notice.List(ctx, what, r.firstChanged)
	return nil
}

// isEmptyDir reports whether there is nothing to overwrite, as in a volume that is made from a snapshot.
func (r *restorer) isEmptyDir(ctx context.Context, a fabric.Attr) bool {
	if a.Type != fabric.TypeDir {
		return false
	}
	for range r.fs.ReadDir(ctx, a.Ino, fabric.Pos{}) {
		return false
	}
	return true
}

// check compares a snapshot's file or tree with what is at its destination.
func (r *restorer) check(ctx context.Context, was, now fabric.Attr, to string) error {
	if now.Type != was.Type && (was.Type != fabric.TypeFile || now.Type == fabric.TypeDir) {
		return withOp("restore "+to, fmt.Errorf("a file of another type has that name, so nothing was restored: %w", fabric.Exist))
	}
	restored := was
	if was.Type == fabric.TypeDir {
		var err error
		if restored, err = r.narrowed(ctx, was, to); err != nil {
			return withOp("restore "+to, err)
		}
	}
	if losesChanges(r.keptClosed(ctx, restored, now), now) && !r.isCopy(ctx, was, now) {
		r.noteChanged(to)
	}
	if was.Type != fabric.TypeDir {
		return nil
	}
	return forEachEntry(ctx, r.fs, was.Ino, func(a fabric.Attr) bool { return a.Type != fabric.TypeDir }, func(e fabric.Entry) error {
		entry, err := r.fs.Lookup(ctx, now.Ino, e.Name)
		switch {
		case isMissing(err):
			return nil
		case err != nil:
			return withOp("restore "+path.Join(to, e.Name), err)
		}
		return r.check(ctx, e.Attr, entry, path.Join(to, e.Name))
	})
}

// losesChanges reports whether a restore of was takes anything from now. A directory keeps its newer entries.
func losesChanges(was, now fabric.Attr) bool {
	if was.Type == fabric.TypeDir {
		return was.Mode != now.Mode || was.UID != now.UID || was.GID != now.GID
	}
	return !sameVersion(was, now)
}

// isCopy reports whether a file or link is an unchanged copy of the snapshot's, as after an earlier restore.
func (r *restorer) isCopy(ctx context.Context, was, now fabric.Attr) bool {
	looksAlike := was.Type == now.Type && was.Mtime == now.Mtime && was.Permissions() == now.Permissions()
	return looksAlike && was.Ino.Live() != now.Ino && r.haveSameContent(ctx, was, now)
}

// haveSameContent compares two inodes of one type. After an error, they count as different.
func (r *restorer) haveSameContent(ctx context.Context, a, b fabric.Attr) bool {
	switch a.Type {
	case fabric.TypeFile:
		first, isFirstKnown, _ := fabric.IdentifyContent(ctx, r.fs, a.Ino, 0)
		second, isSecondKnown, _ := fabric.IdentifyContent(ctx, r.fs, b.Ino, 0)
		return isFirstKnown && isSecondKnown && first.Sum == second.Sum
	case fabric.TypeSymlink:
		first, firstErr := r.fs.ReadLink(ctx, a.Ino)
		second, secondErr := r.fs.ReadLink(ctx, b.Ino)
		return firstErr == nil && secondErr == nil && first == second
	}
	return false
}

func (r *restorer) noteChanged(to string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.changed++
	at, _ := slices.BinarySearch(r.firstChanged, to)
	r.firstChanged = slices.Insert(r.firstChanged, at, to)[:min(r.changed, namedChanges)]
}
