package fsutil

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/internal/notice"
)

// Version is one version of a file or directory.
type Version struct {
	Snapshots []string // that have this version, oldest first; empty if only the live tree has it
	Attr      fabric.Attr
}

// Past reads the snapshots of a file system. By itself, a file system shows a snapshot only through directories that still exist.
type Past struct {
	FS fabric.FS
	// Known lists the snapshots, oldest first. It may be nil.
	Known []KnownSnapshot
	// Recreated, if not nil, is called for each directory that a restore in place has put where the snapshot has another inode.
	// The call comes before the directory is filled.
	Recreated func(ctx context.Context, was, now fabric.Attr, path string) error
	// Overwriting, if not nil, is called before a restore to a file or a directory with entries has changed anything. An error ends it.
	Overwriting func(context.Context) error
	// WithAccess makes a restore bring back owners and modes even if they let in somebody who has been shut out since.
	WithAccess bool
}

// KnownSnapshot leads to a snapshot whose directory may have been removed or renamed.
type KnownSnapshot struct {
	Name string
	Path string     // of its directory when it was taken, from the root of Past.FS
	Root fabric.Ino // that directory in the snapshot
}

// ErrNotInSnapshot is the cause of an error of Restore if it has found nothing to restore, and so has changed nothing.
var ErrNotInSnapshot = errors.New("'spokefs history' shows the snapshots that have a path")

// Lookup returns what a snapshot has at a path, which is what Restore would copy.
func (p Past) Lookup(ctx context.Context, snapshot, path string) (fabric.Attr, error) {
	along, err := p.find(ctx, snapshot, path)
	if err != nil {
		return fabric.Attr{}, err
	}
	return along[len(along)-1], nil
}

// find returns what a snapshot has at a path, after the directories above it that the snapshot has.
func (p Past) find(ctx context.Context, snapshot, path string) ([]fabric.Attr, error) {
	all, err := p.covering(ctx, Split(path))
	if err != nil {
		return nil, err
	}
	why := &fabric.Error{Op: fmt.Sprintf("snapshot %q of %s", snapshot, path), Code: fabric.NotExist, Err: ErrNotInSnapshot}
	for _, c := range all {
		if c.Name != snapshot {
			continue
		}
		along, err := c.walk(ctx, p.FS)
		if fabric.CodeOf(err) != fabric.NotExist {
			return along, withOp(fmt.Sprintf("%s in snapshot %q", path, snapshot), err)
		}
		why.Op, why.Err = path, fmt.Errorf("snapshot %q has no such path; %w", snapshot, ErrNotInSnapshot)
	}
	return nil, why
}

// covering lists the snapshots that may have a path: first those of its present directories, then the known ones that were
// taken at or above it. A snapshot can be in both parts.
func (p Past) covering(ctx context.Context, path []string) ([]covering, error) {
	all, err := snapshotsAlong(ctx, p.FS, path)
	if err != nil {
		return nil, err
	}
	for _, k := range p.Known {
		top := Split(k.Path)
		if len(top) > len(path) || !slices.Equal(top, path[:len(top)]) {
			continue
		}
		a, err := p.FS.Stat(ctx, k.Root)
		if err != nil && !isMissing(err) {
			return nil, err
		}
		if err == nil {
			all = append(all, covering{fabric.Entry{Name: k.Name, Attr: a}, path[len(top):]})
		}
	}
	return all, nil
}

// snapshotsOf lists the snapshots that are visible in a directory.
func snapshotsOf(ctx context.Context, fs fabric.FS, dir fabric.Ino) (out []fabric.Entry, err error) {
	if fs.Root().Snapshot() != 0 {
		return nil, &fabric.Error{
			Op: "list snapshots", Code: fabric.NotExist, Err: errors.New("this portal shows one snapshot: use a portal of the live tree"),
		}
	}
	list, err := fs.Lookup(ctx, dir, fabric.SnapshotDir)
	if err != nil {
		return nil, err
	}
	for e, err := range fs.ReadDir(ctx, list.Ino, fabric.Pos{}) {
		if err != nil {
			return nil, err
		}
		out = append(out, e)
	}
	return out, nil
}

// covering is a snapshot of a directory on the way to a path.
type covering struct {
	fabric.Entry
	rest []string // of the path, below that directory
}

// walk returns the snapshot's directory, and what it has at each name of the rest of the path.
func (c covering) walk(ctx context.Context, fs fabric.FS) (along []fabric.Attr, err error) {
	if len(c.rest) > 0 {
		along, err = fs.Walk(ctx, c.Attr.Ino, c.rest)
	}
	return append([]fabric.Attr{c.Attr}, along...), err
}

// snapshotsAlong lists the snapshots of the root and of each directory of a path, as far as the path still exists. A snapshot
// comes once for each directory that it has, because that directory may have had another path then.
func snapshotsAlong(ctx context.Context, fs fabric.FS, path []string) (all []covering, err error) {
	for dir, depth := fs.Root(), 0; ; depth++ {
		here, err := snapshotsOf(ctx, fs, dir)
		if err != nil {
			return nil, err
		}
		for _, e := range here {
			all = append(all, covering{e, path[depth:]})
		}
		if depth == len(path) {
			return all, nil
		}
		next, err := fs.Lookup(ctx, dir, path[depth])
		if fabric.CodeOf(err) == fabric.NotExist || err == nil && next.Type != fabric.TypeDir {
			return all, nil
		} else if err != nil {
			return nil, err
		}
		dir = next.Ino
	}
}

// statPath returns what the live tree has at a path, which may be the root's.
func statPath(ctx context.Context, fs fabric.FS, names []string) (fabric.Attr, error) {
	if len(names) == 0 {
		return fs.Stat(ctx, fs.Root())
	}
	along, err := fs.Walk(ctx, fs.Root(), names)
	if err != nil {
		return fabric.Attr{}, err
	}
	return along[len(along)-1], nil
}

// History lists the versions of a path, oldest first. It follows the path and not the inode, so versions may be
// different files. A directory has a new version when anything below it has changed.
func History(ctx context.Context, fs fabric.FS, path string) ([]Version, error) {
	return Past{FS: fs}.History(ctx, path)
}

// History is the function History with what p knows.
func (p Past) History(ctx context.Context, path string) ([]Version, error) {
	fs, names := p.FS, Split(path)
	all, err := p.covering(ctx, names)
	if err != nil {
		return nil, err
	}
	now, err := statPath(ctx, fs, names)
	age := map[string]int{} // one that is not known was taken since, and so comes last
	for i, k := range p.Known {
		age[k.Name] = i - len(p.Known)
	}
	slices.SortStableFunc(all, func(a, b covering) int {
		if age[a.Name] == 0 && age[b.Name] == 0 {
			return cmp.Compare(a.Cookie, b.Cookie)
		}
		return cmp.Compare(age[a.Name], age[b.Name])
	})
	var out []Version
	trees := comparison{fs: fs, left: maxCompared}
	add := func(a fabric.Attr, names ...string) {
		if n := len(out) - 1; n >= 0 && trees.same(ctx, out[n].Attr, a) {
			out[n].Snapshots = append(out[n].Snapshots, names...)
			return
		}
		out = append(out, Version{Snapshots: names, Attr: a})
	}
	found := map[string]bool{}
	for _, s := range all {
		if found[s.Name] {
			continue
		}
		if along, err := s.walk(ctx, fs); err == nil {
			add(along[len(along)-1], s.Name)
			found[s.Name] = true
		}
	}
	if err == nil {
		add(now)
	}
	if len(out) == 0 {
		return nil, &fabric.Error{Op: path, Code: fabric.NotExist}
	}
	if trees.failure != nil {
		notice.Send(ctx, fmt.Sprintf("some of these versions may be equal, because they could not be compared: %v", trees.failure))
	}
	return out, ctx.Err()
}
