package treecopy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sync/semaphore"
	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
)

// maxListings is how many directories are walked at once, beside the first.
const maxListings = 16

// puller is a copy of a tree out of a portal. Below the destination it writes through no symbolic link, because whoever can
// write to the portal may have chosen that link's target in an earlier copy.
type puller struct {
	*Copy
	portal   string
	work     *transfers
	listings *semaphore.Weighted

	mu   sync.Mutex // guards dirs
	dirs map[string]pulledDir
}

// pulledDir is what a directory gets once it is filled.
type pulledDir struct {
	modified fabric.Time
	source   *fabric.Permissions // nil if it was there before
}

// Pull copies a file or tree of a portal to a local path. A regular file is replaced only once all of its content has arrived.
func (c *Copy) Pull(ctx context.Context, portal, from, to string) error {
	if !c.Recursive {
		return c.pullOne(ctx, portal, from, fileAt(to, from))
	}
	p := puller{
		Copy: c, portal: portal, work: newTransfers(ctx, maxTransfers),
		listings: semaphore.NewWeighted(maxListings), dirs: map[string]pulledDir{},
	}
	err := p.work.finish(p.pullRoot(from, to))
	for _, name := range slices.Backward(slices.Sorted(maps.Keys(p.dirs))) { // a directory's mode may shut its owner out
		dir := p.dirs[name]
		if err == nil {
			err = setTime(name, dir.modified)
		}
		if dir.source != nil {
			err = cmp.Or(err, finishDir(name, *dir.source))
		}
	}
	return err
}

// pullOne copies a single file.
func (c *Copy) pullOne(ctx context.Context, portal, from, to string) error {
	source := fabric.Permissions{Mode: 0o600} // the read says why there is no such file
	if e, ok := c.entryOf(ctx, portal, from); ok {
		source = limit{}.apply(fabric.TypeFile, e.Attr.Permissions())
	}
	return replaceFile(to, source, c.reader(ctx, portal, from))
}

// fileAt returns where a single file goes: into the destination if that is a directory.
func fileAt(to, from string) string {
	if st, err := os.Stat(to); err == nil && st.IsDir() {
		return filepath.Join(to, path.Base(from))
	}
	return to
}

// pullRoot copies the source itself. The user has named the destination, so a link there is followed.
func (p *puller) pullRoot(from, to string) error {
	e, ok := p.entryOf(p.work.ctx, p.portal, from)
	switch {
	case !ok:
		return p.pullDir(from, to, limit{})
	case e.Attr.Type == fabric.TypeDir:
		if err := os.MkdirAll(filepath.Dir(filepath.Clean(to)), 0o777); err != nil {
			return err
		}
		if isLink(to) {
			to += "/."
		}
		return p.visit(e, from, to, limit{})
	case e.Attr.Type == fabric.TypeFile && fileAt(to, from) == to && isLink(to):
		return p.pullOne(p.work.ctx, p.portal, from, to)
	}
	return p.visit(e, from, fileAt(to, from), limit{})
}

// reader returns a function that writes a file's content.
func (c *Copy) reader(ctx context.Context, portal, from string) func(io.Writer) error {
	return func(w io.Writer) error {
		c.files.Add(1)
		return c.Node.Read(ctx, portal, from, io.MultiWriter(w, c.Progress))
	}
}

func (p *puller) pullDir(from, to string, l limit) error {
	entries, err := p.Node.List(p.work.ctx, p.portal, from)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(to, 0o777); err != nil {
		return err
	}
	for _, e := range entries {
		if e.Name != filepath.Base(e.Name) || e.Name == ".." || e.Name == "." {
			return fmt.Errorf("refusing the name %q", e.Name)
		}
		if err := p.visit(e, path.Join(from, e.Name), filepath.Join(to, e.Name), l); err != nil {
			return err
		}
	}
	return nil
}

func (p *puller) visit(e admin.File, from, to string, l limit) error {
	e.Attr.SetPermissions(l.apply(e.Attr.Type, e.Attr.Permissions()))
	pull := p.pullFile
	switch e.Attr.Type {
	case fabric.TypeDir:
		return p.visitDir(from, to, &e.Attr)
	case fabric.TypeFile:
	case fabric.TypeSymlink:
		pull = p.pullLink
	default:
		p.Note("%s is not a regular file; skipped", from)
		return nil
	}
	return p.work.start(e.Attr.Size, func(ctx context.Context) error { return p.failureOf(from, pull(ctx, from, to, &e.Attr)) })
}

func (p *puller) visitDir(from, to string, a *fabric.Attr) error {
	dir, below := pulledDir{a.Mtime, new(a.Permissions())}, limit{}
	// The name is taken before anything is written below it. If the disk ignores case, a link could otherwise get it meanwhile.
	if err := os.Mkdir(to, 0o700); err != nil {
		existing, missing := os.Lstat(to)
		if missing != nil {
			return err
		}
		dir.source, below = nil, limitBelow(a.Permissions(), permissionsOf(existing))
	}
	if isLink(to) {
		return fmt.Errorf("%s is a symbolic link, and %s is a directory: remove the link", to, from)
	}
	p.mu.Lock()
	p.dirs[to] = dir
	p.mu.Unlock()
	if !p.listings.TryAcquire(1) {
		return p.pullDir(from, to, below)
	}
	p.work.spawn(func() error {
		defer p.listings.Release(1)
		return p.pullDir(from, to, below)
	})
	return nil
}

func (p *puller) pullFile(ctx context.Context, from, to string, a *fabric.Attr) error {
	fill := p.reader(ctx, p.portal, from)
	old, err := os.Lstat(to)
	switch {
	case errors.Is(err, os.ErrNotExist) || err == nil && old.Mode()&os.ModeSymlink != 0:
		err = renameOver(to, nil, a.Permissions(), fill)
	case err == nil:
		err = replaceFile(to, a.Permissions(), fill)
	}
	if err != nil {
		return err
	}
	return setTime(to, a.Mtime)
}

func (p *puller) pullLink(ctx context.Context, from, to string, a *fabric.Attr) error {
	var target strings.Builder
	if err := p.Node.ReadLink(ctx, p.portal, from, &target); err != nil {
		return err
	}
	if err := replaceWithLink(to, target.String()); err != nil {
		return err
	}
	return setTime(to, a.Mtime)
}

// setTime sets both times, and follows no link. An entry of another owner keeps its times.
func setTime(name string, modified fabric.Time) error {
	t := unix.NsecToTimespec(int64(modified))
	err := unix.UtimesNanoAt(unix.AT_FDCWD, name, []unix.Timespec{t, t}, unix.AT_SYMLINK_NOFOLLOW)
	if err != nil && !errors.Is(err, unix.EPERM) {
		return &os.PathError{Op: "set the time of", Path: name, Err: err}
	}
	return nil
}
