package main

import (
	"bufio"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/cmd/spokefs/internal/progress"
	"github.com/spokefs/spokefs/cmd/spokefs/internal/treecopy"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
)

type lsCmd struct {
	target
	output
	Long bool   `short:"l" help:"Also show mode, links, owner, size and modification time."`
	Path string `arg:"" optional:"" default:"/" help:"What to list, as PORTAL:/PATH or a path on a mount."`
}

// Run implements the command.
func (c *lsCmd) Run(ctx context.Context) error {
	p, err := c.resolve(ctx, c.Path, follow)
	if err != nil {
		return err
	}
	fs, err := c.node().List(ctx, p.portal, p.path)
	if err != nil {
		return err
	}
	if c.JSON {
		return writeJSON(each(fs, fileJSON))
	}
	var rows [][]string
	for _, f := range fs {
		if !c.Long {
			printLine(f.Name)
			continue
		}
		a := f.Attr
		if a.Type == fabric.TypeNone { // it is held
			rows = append(rows, []string{"?", "?", "?", "?", "?", "?", f.Name})
			continue
		}
		rows = append(rows, []string{
			modeText(a), fmt.Sprint(a.Nlink), fmt.Sprint(a.UID), fmt.Sprint(a.GID), fmt.Sprint(a.Size),
			time.Unix(0, int64(a.Mtime)).Format("2006-01-02 15:04"), f.Name,
		})
	}
	table(rows)
	return nil
}

// modeText shows the setuid, setgid and sticky bits in place of an x, as ls does.
func modeText(a fabric.Attr) string {
	text := []byte(mode(a).String())
	for i, special := range []struct {
		bit             uint16
		withX, withoutX byte
	}{{0o1000, 't', 'T'}, {0o2000, 's', 'S'}, {0o4000, 's', 'S'}} {
		switch x := &text[len(text)-1-3*i]; {
		case a.Mode&special.bit == 0:
		case *x == 'x':
			*x = special.withX
		default:
			*x = special.withoutX
		}
	}
	return string(text)
}

// mode converts an inode's type and permissions to an fs.FileMode.
func mode(a fabric.Attr) fs.FileMode {
	m := fs.FileMode(a.Mode & fabric.ModePerm)
	switch a.Type {
	case fabric.TypeDir:
		m |= fs.ModeDir
	case fabric.TypeSymlink:
		m |= fs.ModeSymlink
	case fabric.TypeFifo:
		m |= fs.ModeNamedPipe
	case fabric.TypeSocket:
		m |= fs.ModeSocket
	case fabric.TypeChar:
		m |= fs.ModeDevice | fs.ModeCharDevice
	case fabric.TypeBlock:
		m |= fs.ModeDevice
	}
	return m
}

type catCmd struct {
	target
	output
	Path string `arg:"" help:"The file, as PORTAL:/PATH or a path on a mount."`
}

// Run implements the command.
func (c *catCmd) Run(ctx context.Context) error {
	p, err := c.resolve(ctx, c.Path, follow)
	if err != nil {
		return err
	}
	if !c.JSON {
		return c.node().Read(ctx, p.portal, p.path, os.Stdout)
	}
	// The content is streamed, because it may not fit in memory. An error leaves the document unfinished.
	out := bufio.NewWriter(os.Stdout)
	out.WriteString(`{"content": "`)
	content := base64.NewEncoder(base64.StdEncoding, out)
	if err := errors.Join(c.node().Read(ctx, p.portal, p.path, content), content.Close()); err != nil {
		return err
	}
	out.WriteString("\"}\n")
	return out.Flush()
}

type cpCmd struct {
	target
	output
	Recursive bool   `short:"r" help:"Copy directories recursively, with modification times and symbolic links."`
	From      string `arg:"" help:"A local path, or PORTAL:/PATH."`
	To        string `arg:"" help:"A local path, or PORTAL:/PATH. Exactly one of the two must be in a portal, or else on a mount."`

	bar           *progress.Bar
	copied, total atomic.Int64 // bytes; the total is 0 until it is known
}

// Help is shown by --help.
func (*cpCmd) Help() string {
	return "A copy has its source's mode, without setuid and setgid. If not everybody can read it, it also has its owner and group, " +
		"where that is permitted. Otherwise a portal's umask applies. A file that is replaced gains no readers."
}

// ends resolves the one argument that is in a portal. in says whether that is the destination.
func (c *cpCmd) ends(ctx context.Context) (from, to portalPath, in bool, err error) {
	source, destination := c.From, c.To
	_, out := parsePortalPath(source)
	_, in = parsePortalPath(destination)
	if !in && !out {
		source, destination = physicalPath(source, follow), physicalPath(destination, inPortal)
		_, out = findMount(source)
		_, in = findMount(destination)
	}
	switch {
	case in == out:
		err = fmt.Errorf("exactly one of %q and %q must be PORTAL:/PATH, or else on a mount", c.From, c.To)
	case in:
		to, err = c.resolve(ctx, destination, inPortal)
		to.path = c.pathOfCopy(to.path)
	default:
		from, err = c.resolve(ctx, source, inPortal)
	}
	return from, to, in, err
}

// pathOfCopy returns where a local source goes. A destination that is written as a directory gets a file inside it, and is not
// replaced by that file.
func (c *cpCmd) pathOfCopy(destination string) string {
	namesDirectory := strings.HasSuffix(c.To, "/") || strings.HasSuffix(c.To, "/.")
	info, err := os.Lstat(c.From)
	if !namesDirectory || err != nil || info.IsDir() { // the copy reports the error
		return destination
	}
	return path.Join(destination, filepath.Base(c.From))
}

// Run implements the command.
func (c *cpCmd) Run(ctx context.Context) error {
	from, to, in, err := c.ends(ctx)
	if err != nil {
		return err
	}
	c.bar = startBar("copying")
	n := c.node()
	measuring, stopMeasuring := context.WithCancel(ctx)
	defer stopMeasuring()
	measure := time.AfterFunc(progress.Delay, func() { // a short copy is spared the second walk
		if in {
			c.total.Store(localSize(measuring, c.From))
		} else {
			c.total.Store(portalSize(measuring, n, from))
		}
	})
	defer measure.Stop()
	if !c.bar.Enabled() {
		measure.Stop()
	}
	job := treecopy.Copy{
		Node: n, Recursive: c.Recursive, Progress: c,
		Note: func(format string, args ...any) { noteTo(c.bar, format, args...) },
	}
	if in {
		err = job.Push(ctx, c.From, to.portal, to.path)
	} else {
		err = job.Pull(ctx, from.portal, from.path, c.To)
	}
	if c.bar.Stop(); err != nil {
		return err
	}
	return c.show(object{"files": job.Files(), "bytes": c.copied.Load()}, func() {})
}

// Write counts bytes as copied.
func (c *cpCmd) Write(p []byte) (int, error) {
	setBytes(c.bar, c.copied.Add(int64(len(p))), c.total.Load())
	return len(p), nil
}

// localSize returns the size of the regular files in a tree, for a progress bar. The copy reports any errors.
func localSize(ctx context.Context, root string) (total int64) {
	filepath.WalkDir(root, func(_ string, d fs.DirEntry, err error) error {
		if err == nil && d.Type().IsRegular() {
			if info, err := d.Info(); err == nil {
				total += info.Size()
			}
		}
		return ctx.Err()
	})
	return total
}

// portalSize is localSize for a tree in a portal.
func portalSize(ctx context.Context, n *admin.Client, root portalPath) (total int64) {
	entries, _ := n.List(ctx, root.portal, root.path)
	for _, e := range entries {
		switch e.Attr.Type {
		case fabric.TypeDir:
			total += portalSize(ctx, n, portalPath{portal: root.portal, path: path.Join(root.path, e.Name)})
		case fabric.TypeFile:
			total += e.Attr.Size
		}
	}
	return total
}
