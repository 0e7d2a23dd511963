// Package treewalk finds the regular files below a directory of a fabric.FS. It lists many
// directories at once, because each listing may cost round trips to the hub.
package treewalk

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/spokefs/spokefs/fabric"
)

// Parallel is the number of directories that are listed at once.
const Parallel = 64

// File is a regular file.
type File struct {
	Dir, Name   string // Dir is relative to the root of the walk, and empty for the root itself
	Ino, Parent fabric.Ino
	Size        int64
	Used        int64 // Size without holes
	Readable    bool  // by the user of the FS
}

// Path returns the file's path relative to the root of the walk.
func (f *File) Path() string { return path.Join(f.Dir, f.Name) }

// Options narrow a walk.
type Options struct {
	// Limit is the most files and directories that the walk may collect; more are TooBig.
	Limit int
	// Keep reports whether to include a file, or to descend into a directory. nil keeps all.
	Keep func(path string, dir bool) bool
}

// Lookup returns the attributes of a slash-separated path below dir. It follows no symbolic links.
func Lookup(ctx context.Context, fs fabric.FS, dir fabric.Ino, p string) (fabric.Attr, error) {
	p = path.Clean("/" + p)[1:]
	if p == "" {
		return fs.Stat(ctx, dir)
	}
	attrs, err := fs.Walk(ctx, dir, strings.Split(p, "/"))
	if err != nil {
		return fabric.Attr{}, err
	}
	return attrs[len(attrs)-1], nil
}

// Files returns the regular files below root in the order of torchvision's ImageFolder: by top-level
// directory, then by directory, then by name. Symbolic links are not followed.
func Files(ctx context.Context, fs fabric.FS, root fabric.Ino, opt Options) ([]File, error) {
	w := &walk{fs: fs, opt: opt, access: NewAccess(fs), next: []directory{{"", root}}}
	for len(w.next) > 0 {
		level := w.next
		w.next = nil
		g, ctx := errgroup.WithContext(ctx)
		g.SetLimit(Parallel)
		for _, d := range level {
			g.Go(func() error {
				if err := w.list(ctx, d); err != nil {
					return fmt.Errorf("list %q: %w", cmp.Or(d.path, "."), err)
				}
				return nil
			})
		}
		if err := g.Wait(); err != nil {
			return nil, err
		}
	}
	slices.SortFunc(w.files, func(a, b File) int {
		if a.Parent == b.Parent {
			return strings.Compare(a.Name, b.Name)
		}
		topA, _, _ := strings.Cut(a.Dir, "/")
		topB, _, _ := strings.Cut(b.Dir, "/")
		return cmp.Or(strings.Compare(topA, topB), strings.Compare(a.Dir, b.Dir))
	})
	return w.files, nil
}

type directory struct {
	path string
	ino  fabric.Ino
}

type walk struct {
	fs     fabric.FS
	opt    Options
	access *Access

	mu    sync.Mutex // guards what follows
	files []File
	next  []directory
	count int
}

func (w *walk) list(ctx context.Context, d directory) error {
	if err := MaySearch(ctx, w.fs, d.ino); err != nil {
		return err
	}
	for e, err := range w.fs.ReadDir(ctx, d.ino, fabric.Pos{}) {
		if err == nil && e.Attr.Type == fabric.TypeNone {
			e.Attr, err = w.fs.Stat(ctx, e.Attr.Ino)
			if code := fabric.CodeOf(err); code == fabric.Stale || code == fabric.Held {
				continue // removed since it was listed, or not readable for now
			}
		}
		if err == nil {
			err = cmp.Or(ctx.Err(), w.add(ctx, d, e))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (w *walk) add(ctx context.Context, d directory, e fabric.Entry) error {
	isDir := e.Attr.Type == fabric.TypeDir
	if !isDir && e.Attr.Type != fabric.TypeFile || w.opt.Keep != nil && !w.opt.Keep(path.Join(d.path, e.Name), isDir) {
		return nil
	}
	readable, err := w.access.Readable(ctx, &e.Attr)
	if err != nil {
		return err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.count++; w.count > w.opt.Limit {
		return fmt.Errorf("%w: the tree has more than %d files and directories", fabric.TooBig, w.opt.Limit)
	}
	if isDir {
		w.next = append(w.next, directory{path.Join(d.path, e.Name), e.Attr.Ino})
	} else {
		w.files = append(w.files, File{
			Dir: d.path, Name: e.Name, Ino: e.Attr.Ino, Parent: d.ino, Size: e.Attr.Size, Used: e.Attr.Used, Readable: readable,
		})
	}
	return nil
}
