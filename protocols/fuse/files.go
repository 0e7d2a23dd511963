package fuse

import (
	"context"
	"log/slog"

	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/spokefs/spokefs/fabric"
)

// files implements fuse.RawFileSystem over one portal. It translates requests, and its parts own the state, each under its
// own mutex. Only two of those nest, in the order cache, handles.
type files struct {
	fuse.RawFileSystem // answers ENOSYS to all other operations
	*connection
	*callers
	*requests

	handles     *handleTable
	cache       *kernelCache
	locks       *lockTracker
	kept        *keptFiles
	tmpfiles    *tmpfiles
	reading     readingFiles  // only with noOpen
	opened      chan struct{} // capacity 1; see noteOpen
	passthrough *passthrough  // nil if it is off
	retries     retries
	window      window
}

func newFiles(cfg Config, p fabric.Portal, log *slog.Logger) *files {
	top := newMountRoot(p, cfg.Portals)
	c := &connection{
		portal: mountedPortal{p, top}, top: top, readOnly: p.Policy().ReadOnly, stream: cfg.Stream, log: log,
	}
	c.relay, _ = p.(relayedPortal)
	c.noOpen.Store(cfg.NoOpen)
	f := &files{
		RawFileSystem: fuse.NewDefaultRawFileSystem(),
		connection:    c,
		callers:       &callers{connection: c, groups: map[fuse.Caller]groups{}},
		requests:      &requests{connection: c, grace: cfg.Grace, dying: threadIsDying, exiting: threadIsExiting},
		handles:       &handleTable{open: map[uint64]*openFile{}, dirs: map[uint64]*openDir{}},
		tmpfiles:      &tmpfiles{connection: c, unnamed: map[uint64]tmpfile{}},
		reading:       readingFiles{byKey: map[readingKey]*readingFile{}},
		opened:        make(chan struct{}, 1),
		retries:       retries{by: map[uint32]*retry{}},
	}
	f.cache = &kernelCache{
		connection: c, handles: f.handles, storing: make(chan struct{}, max(0, cfg.MaxBackground/16)),
		known: map[uint64]uint64{}, names: map[uint64]keptName{}, lastAttrs: map[uint64]fuse.Attr{}, pageWrites: map[uint64]int{},
	}
	f.locks = &lockTracker{requests: f.requests, handles: f.handles, locking: map[uint64][]*openFile{}}
	f.kept = &keptFiles{connection: c, handles: f.handles, cache: f.cache, locks: f.locks}
	return f
}

// String implements fuse.RawFileSystem.
func (f *files) String() string { return "spokefs:" + f.portal.Name() }

// Forget implements fuse.RawFileSystem.
func (f *files) Forget(node, n uint64) { f.cache.forget(node, n) }

// Invalidate implements fabric.Observer.
func (f *files) Invalidate(ctx context.Context, keys []fabric.Key) error {
	return f.cache.invalidate(ctx, keys)
}

// InvalidateAll implements fabric.Observer.
func (f *files) InvalidateAll(ctx context.Context) error {
	if f.passthrough != nil && f.refuses() {
		f.erasePassthrough()
	}
	return f.cache.invalidateAll(ctx)
}
