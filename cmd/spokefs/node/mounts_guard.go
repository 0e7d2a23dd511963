package node

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/protocols/fuse"
	"github.com/spokefs/spokefs/protocols/fuse/mounts"
)

// guards keeps mount points unwritable from before a mount until somebody unmounts it on purpose. A stop or a crash
// therefore has nothing to do.
type guards struct {
	log *slog.Logger

	mu       sync.Mutex
	mounting []string // a late release for an earlier mount must spare these directories
}

// expect guards the directories of configured mounts, which may have to wait for their portals.
func (g *guards) expect(entries []config.FUSEMount) {
	for _, m := range entries {
		if slices.ContainsFunc(entries, func(outer config.FUSEMount) bool { return liesIn(m, outer) }) {
			continue // its directory will be one of the outer portal
		}
		point, err := mounts.OpenPoint(m.Dir)
		if errors.Is(err, os.ErrNotExist) && os.MkdirAll(m.Dir, 0o755) == nil {
			point, err = mounts.OpenPoint(m.Dir)
		}
		if err == nil { // otherwise the attempt to mount will say why
			g.guard(point, m.Dir)
			point.Close()
		}
	}
}

func liesIn(inner, outer config.FUSEMount) bool {
	in, out := absolute(inner.Dir), absolute(outer.Dir)
	return in != out && contains(out, in)
}

func absolute(dir string) string {
	if abs, err := filepath.Abs(dir); err == nil {
		return abs
	}
	return dir
}

func (g *guards) guard(point mounts.Point, dir string) {
	if err := point.Guard(); err != nil {
		g.log.Warn("programs may write to a mount point while its mount is away", "dir", dir, "err", err)
	}
}

// mount makes a mount on a guarded directory. If that fails, the directory is as it was.
func (g *guards) mount(dir string, mount func() (*fuse.Mount, error)) (*fuse.Mount, error) {
	defer g.spare(absolute(dir))()
	if err := fuse.DetachDead(dir); err != nil {
		return nil, err
	}
	point, err := mounts.OpenPoint(dir)
	if err != nil { // such as for a mount on top of another
		return mount()
	}
	defer point.Close()
	wasGuarded := point.Guarded()
	if os.Geteuid() != 0 { // fusermount3 insists on a directory that the user can write to
		point.Release() // if that fails, so does the mount
	}
	m, err := mount()
	if err == nil || wasGuarded {
		g.guard(point, dir)
	}
	return m, err
}

func (g *guards) spare(dir string) (done func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.mounting = append(g.mounting, dir)
	return func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		i := slices.Index(g.mounting, dir)
		g.mounting = slices.Delete(g.mounting, i, i+1)
	}
}

// release gives a directory back to its users.
func (g *guards) release(dir string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if slices.Contains(g.mounting, dir) {
		return
	}
	if err := mounts.Release(dir); err != nil {
		g.log.Warn("cannot release a mount point", "err", err)
	}
}

// MountPoints returns the directories on which the node has mounts.
func (p *Process) MountPoints() (dirs []string) {
	if p.frontEnds == nil {
		return nil
	}
	p.frontEnds.mu.Lock()
	defer p.frontEnds.mu.Unlock()
	for _, m := range p.frontEnds.mounts {
		dirs = append(dirs, m.Dir())
	}
	return dirs
}
