package fuse

import (
	"context"
	"sync/atomic"

	"github.com/spokefs/spokefs/fabric"
)

// A mount keeps its root directory through renames. If that directory is removed, the mount answers ESTALE until the portal's
// path leads to a directory again, as after a restore, and then shows that one. Nothing polls the root, because that would
// take the right to write it away from other sites.

// mountRoot is the directory that a mount shows.
type mountRoot struct {
	shown   atomic.Pointer[shownTree]
	portals fabric.Portals // nil if the root is never replaced
	// replaced holds a signal once shown has changed.
	replaced chan struct{}
}

type shownTree struct {
	portal  fabric.Portal
	root    fabric.Ino
	removed bool // a request has found that out
}

func newMountRoot(p fabric.Portal, portals fabric.Portals) *mountRoot {
	r := &mountRoot{portals: portals, replaced: make(chan struct{}, 1)}
	r.shown.Store(&shownTree{portal: p, root: p.As(fabric.Root()).Root()})
	return r
}

func (c *connection) root() fabric.Ino { return c.top.shown.Load().root }

// replaceRemovedRoot is called when the root has answered Stale. It turns to the portal's new directory if there is one.
func (f *files) replaceRemovedRoot() {
	old := f.top.shown.Load()
	if f.top.portals == nil || f.frozen(old.root) || f.refuses() {
		return
	}
	next := &shownTree{portal: old.portal, root: old.root, removed: true}
	if p, err := f.top.portals.Portal(f.portal.Name()); err == nil && p.ID() == f.portal.ID() {
		if root := p.As(fabric.Root()).Root(); root != old.root && root.Snapshot() == 0 {
			next = &shownTree{portal: p, root: root}
		}
	}
	swapped := f.top.shown.CompareAndSwap(old, next)
	if !swapped || next.removed {
		return
	}
	f.log.Info("a mount whose root was removed shows the portal's new directory", "portal", f.portal.Name())
	go f.InvalidateAll(context.Background()) // the kernel may hold locks for the request that has led here
	select {
	case f.top.replaced <- struct{}{}:
	default:
	}
}

// RootRemoved reports whether the mount answers ESTALE because its root directory was removed. Only a request finds that out.
func (m *Mount) RootRemoved() bool { return m.files.top.shown.Load().removed }

// RecoverRoot does for a mount with RootRemoved what its next request would do. It may wait for the hub.
func (m *Mount) RecoverRoot(ctx context.Context) {
	f := m.files
	old := f.top.shown.Load()
	_, err := f.asRoot().Stat(ctx, old.root)
	switch fabric.CodeOf(err) {
	case fabric.Stale:
		f.replaceRemovedRoot()
	case fabric.OK: // the removal was undone
		f.top.shown.CompareAndSwap(old, &shownTree{portal: old.portal, root: old.root})
	}
}

// RootReplaced receives once the mount shows another directory than before, so that Kept has changed.
func (m *Mount) RootReplaced() <-chan struct{} { return m.files.top.replaced }
