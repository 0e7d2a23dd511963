package treecopy

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
	"time"

	"github.com/spokefs/spokefs/fabric"
)

// pusher is a copy into a portal.
type pusher struct {
	*Copy
	portal string
	work   *transfers
	dirs   map[string]*pushedDir // by local path
}

type pushedDir struct {
	to       string
	modified time.Time
	made     chan struct{}
	below    limit // set before made is closed
}

// Push copies a local file or tree to a path of a portal. It follows no symbolic link.
func (c *Copy) Push(ctx context.Context, from, portal, to string) error {
	p := pusher{Copy: c, portal: portal, dirs: map[string]*pushedDir{}}
	p.work = newTransfers(ctx, maxTransfers)
	err := p.work.finish(filepath.WalkDir(from, func(name string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		rel, err := filepath.Rel(from, name)
		if err != nil {
			return err
		}
		return p.visit(name, path.Join(to, filepath.ToSlash(rel)), d)
	}))
	if err != nil || !p.Recursive {
		return err
	}
	return p.setDirTimes(ctx)
}

// visit starts the copy of one entry, which waits until its directory exists.
func (p *pusher) visit(name, to string, d fs.DirEntry) error {
	info, err := d.Info()
	if err != nil {
		return err
	}
	parent := p.dirs[filepath.Dir(filepath.Clean(name))]
	source := func(t fabric.Type) fabric.Permissions { // once the parent is made
		if parent == nil {
			return limit{}.apply(t, permissionsOf(info))
		}
		return parent.below.apply(t, permissionsOf(info))
	}
	var task func(context.Context) error
	switch {
	case d.IsDir() && !p.Recursive:
		return fmt.Errorf("%s is a directory: use -r", name)
	case d.IsDir():
		dir := &pushedDir{to: to, modified: info.ModTime(), made: make(chan struct{})}
		p.dirs[filepath.Clean(name)] = dir
		task = func(ctx context.Context) error { return p.makeDir(ctx, dir, source(fabric.TypeDir)) }
	case d.Type().IsRegular():
		task = func(ctx context.Context) error {
			return p.pushFile(ctx, name, to, info.ModTime(), source(fabric.TypeFile))
		}
	case d.Type() == fs.ModeSymlink && p.Recursive:
		task = func(ctx context.Context) error { return p.pushLink(ctx, name, to, info.ModTime()) }
	case !p.Recursive && d.Type() == fs.ModeSymlink:
		return fmt.Errorf("%s is a symbolic link: name its target, or use -r to copy the link", name)
	case !p.Recursive:
		return fmt.Errorf("%s is not a regular file", name)
	default:
		p.Note("%s is not a regular file; skipped", name)
		return nil
	}
	return p.work.start(info.Size(), func(ctx context.Context) error {
		if parent != nil {
			select {
			case <-parent.made:
			case <-ctx.Done():
				return ctx.Err()
			}
		}
		return p.failureOf(name, task(ctx))
	})
}

func (p *pusher) makeDir(ctx context.Context, dir *pushedDir, source fabric.Permissions) error {
	if !source.Entering().SameForAll() {
		if e, exists := p.entryOf(ctx, p.portal, dir.to); exists {
			dir.below = limitBelow(source, e.Attr.Permissions())
		} else if path.Clean("/"+dir.to) == "/" {
			dir.below = limit{new(source.Entering())}
		}
	}
	err := p.writeDir(ctx, dir, &source)
	if err == nil {
		close(dir.made)
	}
	return err
}

func (p *pusher) pushFile(ctx context.Context, name, to string, modified time.Time, source fabric.Permissions) error {
	f, err := os.Open(name)
	if err != nil {
		return err
	}
	defer f.Close()
	p.files.Add(1)
	content := io.TeeReader(f, p.Progress)
	if !p.Recursive {
		modified = time.Now()
	}
	return p.writeEntry(ctx, to, "file", modified, &source, content)
}

func (p *pusher) pushLink(ctx context.Context, name, to string, modified time.Time) error {
	target, err := os.Readlink(name)
	if err != nil {
		return err
	}
	return p.writeEntry(ctx, to, "symlink", modified, nil, strings.NewReader(target))
}

func (p *pusher) writeEntry(ctx context.Context, to, kind string, modified time.Time, source *fabric.Permissions, content io.Reader) error {
	permissions := ""
	if source != nil {
		permissions = fmt.Sprintf("%d:%d:%o", source.UID, source.GID, source.Mode)
	}
	return p.Node.WriteEntry(ctx, p.portal, to, kind, modified.UTC().Format(time.RFC3339Nano), permissions, content)
}

// setDirTimes comes last, because each new entry changes the time of its directory.
func (p *pusher) setDirTimes(ctx context.Context) error {
	work := newTransfers(ctx, maxTransfers)
	for _, dir := range p.dirs {
		err := work.start(0, func(ctx context.Context) error { return p.writeDir(ctx, dir, nil) })
		if err != nil {
			break
		}
	}
	return work.finish(nil)
}

// writeDir lets a directory of another owner keep its time. A spoke's grant may not include root.
func (p *pusher) writeDir(ctx context.Context, dir *pushedDir, source *fabric.Permissions) error {
	err := p.writeEntry(ctx, dir.to, "directory", dir.modified, source, strings.NewReader(""))
	if errors.Is(err, fabric.NotOwner) {
		return nil
	}
	return err
}
