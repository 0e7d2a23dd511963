package fuse

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/fabric"
)

// files implements fuse.RawFileSystem over one portal. It translates requests, and its parts own the state, each under its
// own mutex. Only three of those nest, in the order hot, cache, handles.
type files struct {
	fuse.RawFileSystem // answers ENOSYS to all other operations
	*connection
	*callers
	*requests

	handles     *handleTable
	cache       *kernelCache
	locks       *lockTracker
	kept        *keptFiles
	hot         *hotFiles
	tmpfiles    *tmpfiles
	reading     readingFiles // only with noOpen
	passthrough *passthrough // nil if it is off
	retries     retries
	window      window
}

func newFiles(cfg Config, p fabric.Portal, log *slog.Logger) *files {
	c := &connection{portal: mountedPortal{p}, root: p.As(fabric.Root()).Root(), readOnly: p.Policy().ReadOnly, log: log}
	c.noOpen.Store(cfg.NoOpen)
	f := &files{
		RawFileSystem: fuse.NewDefaultRawFileSystem(),
		connection:    c,
		callers:       &callers{connection: c, groups: map[fuse.Caller]groups{}},
		requests:      &requests{connection: c, grace: cfg.Grace, dying: threadIsDying},
		handles:       &handleTable{open: map[uint64]*openFile{}, dirs: map[uint64]*openDir{}},
		tmpfiles:      &tmpfiles{connection: c, unnamed: map[uint64]tmpfile{}},
		reading:       readingFiles{byNode: map[uint64]*readingFile{}},
		retries:       retries{by: map[uint32]*retry{}},
	}
	f.cache = &kernelCache{
		connection: c, handles: f.handles,
		known: map[uint64]uint64{}, names: map[uint64]keptName{}, lastAttrs: map[uint64]fuse.Attr{}, pageWrites: map[uint64]int{},
	}
	f.locks = &lockTracker{requests: f.requests, handles: f.handles, locking: map[uint64][]*openFile{}}
	f.kept = &keptFiles{connection: c, handles: f.handles, cache: f.cache, locks: f.locks}
	f.hot = &hotFiles{connection: c, handles: f.handles, cache: f.cache}
	return f
}

// String implements fuse.RawFileSystem.
func (f *files) String() string { return "spokefs:" + f.portal.Name() }

// connection joins one portal to one kernel. Its fields are set while the mount starts, and only noOpen changes later.
type connection struct {
	portal     fabric.Portal
	root       fabric.Ino
	readOnly   bool
	noOpen     atomic.Bool // from Config.NoOpen or scoreOpen; it is never cleared
	handover   *handover   // nil unless the mount is kept
	directMaps bool        // the kernel allows shared maps of files that bypass its page cache
	server     *fuse.Server
	from       fabric.Watcher
	log        *slog.Logger
}

// ino returns the inode of a node ID. The kernel's ID of the root is always 1.
func (c *connection) ino(node uint64) fabric.Ino {
	if node == fuse.FUSE_ROOT_ID {
		return c.root
	}
	return fabric.Ino(node)
}

func (c *connection) node(ino fabric.Ino) uint64 {
	if ino == c.root {
		return fuse.FUSE_ROOT_ID
	}
	return uint64(ino)
}

var typeBits = [...]uint32{
	fabric.TypeFile: syscall.S_IFREG, fabric.TypeDir: syscall.S_IFDIR, fabric.TypeSymlink: syscall.S_IFLNK,
	fabric.TypeFifo: syscall.S_IFIFO, fabric.TypeSocket: syscall.S_IFSOCK,
	fabric.TypeChar: syscall.S_IFCHR, fabric.TypeBlock: syscall.S_IFBLK,
}

func setTime(t fabric.Time, sec *uint64, nsec *uint32) {
	s, n := int64(t)/1e9, int64(t)%1e9
	if n < 0 {
		s, n = s-1, n+1e9
	}
	*sec, *nsec = uint64(s), uint32(n)
}

// attr fills the kernel's attributes.
func (c *connection) attr(a *fabric.Attr, out *fuse.Attr) {
	out.Ino = uint64(a.Ino)
	out.Size = uint64(a.Size)
	out.Blocks = uint64(a.Used+511) / 512
	out.Blksize = 1 << 17
	out.Mode = typeBits[a.Type] | uint32(a.Mode)
	out.Nlink = a.Nlink
	out.Uid, out.Gid = a.UID, a.GID
	out.Rdev = uint32(unix.Mkdev(uint32(a.Rdev>>32), uint32(a.Rdev)))
	setTime(a.Atime, &out.Atime, &out.Atimensec)
	setTime(a.Mtime, &out.Mtime, &out.Mtimensec)
	setTime(a.Ctime, &out.Ctime, &out.Ctimensec)
}

// kernelCache tracks what the kernel may have cached, and makes it drop that. A node is known from before the reply that
// names it until the kernel forgets it, so an invalidation of everything misses none.
type kernelCache struct {
	*connection
	handles *handleTable
	drops   atomic.Uint64 // invalidations begun

	mu         sync.Mutex           // guards the maps, whose keys are nodes; never held while the kernel is notified
	known      map[uint64]uint64    // lookups that the kernel has not forgotten
	names      map[uint64]keptName  // of known nodes, on a read-only portal
	lastAttrs  map[uint64]fuse.Attr // of known nodes that can be in use without keeping their inode alive
	ownPages   map[uint64]bool      // known nodes whose pages were read from this process; nil unless the mount was taken over
	pageWrites map[uint64]int       // see countPageWrite
}

// entry fills the reply to a lookup, and counts the kernel's reference.
func (kc *kernelCache) entry(a *fabric.Attr, out *fuse.EntryOut) {
	out.NodeId, out.Generation = kc.node(a.Ino), 1
	kc.attr(a, &out.Attr)
	out.SetAttrTimeout(kc.fresh(a))
	kc.mu.Lock()
	defer kc.mu.Unlock()
	kc.known[out.NodeId]++
	if a.Type != fabric.TypeFile && a.Type != fabric.TypeSymlink {
		kc.lastAttrs[out.NodeId] = out.Attr
	}
}

// removedAttr returns the attributes of a directory, FIFO, socket or device that was removed while it is in use.
func (kc *kernelCache) removedAttr(node uint64) (a fuse.Attr, ok bool) {
	kc.mu.Lock()
	defer kc.mu.Unlock()
	a, ok = kc.lastAttrs[node]
	a.Nlink = 0
	return a, ok
}

// Forget implements fuse.RawFileSystem.
func (f *files) Forget(node, n uint64) { f.cache.forget(node, n) }

// forget takes back n of the kernel's references to a node.
func (kc *kernelCache) forget(node, n uint64) {
	kc.mu.Lock()
	defer kc.mu.Unlock()
	if kc.known[node] <= n {
		delete(kc.known, node)
		delete(kc.names, node)
		delete(kc.lastAttrs, node)
		delete(kc.ownPages, node)
	} else {
		kc.known[node] -= n
	}
}

// nodes returns how many nodes the kernel has.
func (kc *kernelCache) nodes() int {
	kc.mu.Lock()
	defer kc.mu.Unlock()
	return len(kc.known)
}

// hasForeignPages reports whether the kernel may have pages of a node from an earlier process.
func (kc *kernelCache) hasForeignPages(node uint64) bool {
	kc.mu.Lock()
	defer kc.mu.Unlock()
	return kc.ownPages != nil && !kc.ownPages[node]
}

// noteOwnPages records that the kernel has dropped those pages.
func (kc *kernelCache) noteOwnPages(node uint64) {
	kc.mu.Lock()
	defer kc.mu.Unlock()
	if kc.ownPages != nil && kc.known[node] > 0 {
		kc.ownPages[node] = true
	}
}

// Invalidate implements fabric.Observer.
func (f *files) Invalidate(ctx context.Context, keys []fabric.Key) error {
	return f.cache.invalidate(ctx, keys)
}

// invalidate returns when the kernel has dropped keys, or ctx has ended. The kernel may make us wait for requests in flight,
// so the notifications are sent from another goroutine.
func (kc *kernelCache) invalidate(ctx context.Context, keys []fabric.Key) error {
	drops, done := kc.drops.Add(1), make(chan struct{})
	go func() {
		defer close(done)
		defer kc.awaitExpiryIfMuted()
		for _, k := range keys {
			kc.drop(k)
		}
		// If there are entry keys, they list exactly the names that have changed.
		if kc.readOnly && !slices.ContainsFunc(keys, func(k fabric.Key) bool { return k.Kind == fabric.KeyEntry }) {
			nodes := make([]uint64, len(keys))
			for i, k := range keys {
				nodes[i] = kc.node(k.Ino)
			}
			kc.dropNames(ctx, nodes, drops)
		}
	}()
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// drop invalidates one key in the kernel. An error only means that the kernel did not have it.
func (kc *kernelCache) drop(k fabric.Key) {
	switch k.Kind {
	case fabric.KeyAttr:
		kc.dropInode(kc.node(k.Ino), -1, 0)
	case fabric.KeyPages:
		kc.dropPages(kc.node(k.Ino), k.Off, k.Len)
	case fabric.KeyEntry:
		if kc.readOnly { // other mounts cache no names
			kc.dropName(kc.node(k.Ino), k.Name)
		}
	}
}

// maxNotifications is how many inodes are invalidated at once. Each waits for the reads of its inode, which may wait
// for the hub, and must not hold up the others.
const maxNotifications = 256

// InvalidateAll implements fabric.Observer.
func (f *files) InvalidateAll(ctx context.Context) error {
	if f.passthrough != nil && f.refuses() {
		f.erasePassthrough()
	}
	return f.cache.invalidateAll(ctx)
}

// invalidateAll returns when the kernel has dropped all that it has of known or open nodes, or ctx has ended.
func (kc *kernelCache) invalidateAll(ctx context.Context) error {
	drops := kc.drops.Add(1)
	kc.mu.Lock()
	nodes := make([]uint64, 0, len(kc.known)+1)
	nodes = append(nodes, fuse.FUSE_ROOT_ID)
	for n := range kc.known {
		nodes = append(nodes, n)
	}
	for _, o := range kc.handles.allFiles() {
		if n := kc.node(o.file.Ino()); kc.known[n] == 0 { // it was looked up by an earlier process
			nodes = append(nodes, n)
		}
	}
	kc.mu.Unlock()
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer kc.awaitExpiryIfMuted()
		defer kc.dropNames(ctx, nodes, drops) // last, because a lookup that waits for the hub can block it
		var wg sync.WaitGroup
		defer wg.Wait()
		slots := make(chan struct{}, maxNotifications)
		for _, n := range nodes {
			select {
			case slots <- struct{}{}:
			case <-ctx.Done():
				return
			}
			wg.Go(func() {
				defer func() { <-slots }()
				kc.dropPages(n, 0, 0)
			})
		}
	}()
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
