package fuse

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/fabric"
)

// files implements fuse.RawFileSystem over one portal.
type files struct {
	fuse.RawFileSystem // answers ENOSYS to all other operations
	portal             fabric.Portal
	root               fabric.Ino
	readOnly           bool
	noOpen             atomic.Bool  // from Config.NoOpen or scoreOpen; it is never cleared
	reading            readingFiles // only with noOpen
	passthrough        *passthrough // nil if it is off
	handover           *handover    // nil unless the mount is kept
	directMaps         bool         // the kernel allows shared maps of files that bypass its page cache
	server             *fuse.Server
	from               fabric.Watcher
	grace              time.Duration
	dying              func(thread uint32) (dying, known bool)
	log                *slog.Logger
	retries            retries
	window             window
	drops              atomic.Uint64 // invalidations begun
	listed             atomic.Int64  // entries given to the kernel
	spans              *sync.Map     // of traced requests, by their interrupt channel; nil if traces are off

	mu         sync.Mutex // guards what follows
	next       uint64
	hotOpens   int  // see scoreOpen
	needsOpens bool // see scoreOpen
	open       map[uint64]*openFile
	dirs       map[uint64]*openDir
	locking    map[uint64][]*openFile // by node: the open files through which locks were asked for
	known      map[uint64]uint64      // lookups of nodes that the kernel has
	names      map[uint64]keptName    // of those nodes, on a read-only portal
	unnamed    map[uint64]tmpfile     // by node
	pageWrites map[uint64]int         // by node; see countPageWrite
	lastAttrs  map[uint64]fuse.Attr   // of known nodes that can be in use without keeping their inode alive
	ownPages   map[uint64]bool        // known nodes whose pages were read from this process; nil unless the mount was taken over
	groups     map[fuse.Caller]groups
	lastEIOLog time.Time // when an EIO was last logged
}

func newFiles(cfg Config, p fabric.Portal, log *slog.Logger) *files {
	f := &files{
		RawFileSystem: fuse.NewDefaultRawFileSystem(), portal: mountedPortal{p},
		root: p.As(fabric.Root()).Root(), readOnly: p.Policy().ReadOnly,
		grace: cfg.Grace, log: log, retries: retries{by: map[uint32]*retry{}}, names: map[uint64]keptName{},
		open: map[uint64]*openFile{}, dirs: map[uint64]*openDir{}, known: map[uint64]uint64{}, groups: map[fuse.Caller]groups{},
		reading: readingFiles{byNode: map[uint64]*readingFile{}},
		dying:   threadIsDying, locking: map[uint64][]*openFile{},
		unnamed: map[uint64]tmpfile{}, pageWrites: map[uint64]int{}, lastAttrs: map[uint64]fuse.Attr{},
	}
	f.noOpen.Store(cfg.NoOpen)
	return f
}

// String implements fuse.RawFileSystem.
func (f *files) String() string { return "spokefs:" + f.portal.Name() }

// ino returns the inode of a node ID. The kernel's ID of the root is always 1.
func (f *files) ino(node uint64) fabric.Ino {
	if node == fuse.FUSE_ROOT_ID {
		return f.root
	}
	return fabric.Ino(node)
}

func (f *files) node(ino fabric.Ino) uint64 {
	if ino == f.root {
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
func (f *files) attr(a *fabric.Attr, out *fuse.Attr) {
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

// entry fills the reply to a lookup, and counts the kernel's reference.
func (f *files) entry(a *fabric.Attr, out *fuse.EntryOut) {
	out.NodeId, out.Generation = f.node(a.Ino), 1
	f.attr(a, &out.Attr)
	out.SetAttrTimeout(f.fresh(a))
	f.mu.Lock()
	defer f.mu.Unlock()
	f.known[out.NodeId]++
	if a.Type != fabric.TypeFile && a.Type != fabric.TypeSymlink {
		f.lastAttrs[out.NodeId] = out.Attr
	}
}

// removedAttr returns the attributes of a directory, FIFO, socket or device that was removed while it is in use.
func (f *files) removedAttr(node uint64) (a fuse.Attr, ok bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	a, ok = f.lastAttrs[node]
	a.Nlink = 0
	return a, ok
}

// Forget implements fuse.RawFileSystem.
func (f *files) Forget(node, n uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.known[node] <= n {
		delete(f.known, node)
		delete(f.names, node)
		delete(f.lastAttrs, node)
		delete(f.ownPages, node)
	} else {
		f.known[node] -= n
	}
}

// Invalidate implements fabric.Observer. The kernel may make us wait for requests in flight, so
// each notification is sent from a goroutine that ctx does not hold up.
func (f *files) Invalidate(ctx context.Context, keys []fabric.Key) error {
	drops, done := f.drops.Add(1), make(chan struct{})
	go func() {
		defer close(done)
		defer f.awaitExpiryIfMuted()
		for _, k := range keys {
			f.drop(k)
		}
		// If there are entry keys, they list exactly the names that have changed.
		if f.readOnly && !slices.ContainsFunc(keys, func(k fabric.Key) bool { return k.Kind == fabric.KeyEntry }) {
			nodes := make([]uint64, len(keys))
			for i, k := range keys {
				nodes[i] = f.node(k.Ino)
			}
			f.dropNames(ctx, nodes, drops)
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
func (f *files) drop(k fabric.Key) {
	switch k.Kind {
	case fabric.KeyAttr:
		f.dropInode(f.node(k.Ino), -1, 0)
	case fabric.KeyPages:
		f.dropPages(f.node(k.Ino), k.Off, k.Len)
	case fabric.KeyEntry:
		if f.readOnly { // other mounts cache no names
			f.dropName(f.node(k.Ino), k.Name)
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
	drops := f.drops.Add(1)
	f.mu.Lock()
	nodes := make([]uint64, 0, len(f.known)+1)
	nodes = append(nodes, fuse.FUSE_ROOT_ID)
	for n := range f.known {
		nodes = append(nodes, n)
	}
	for _, o := range f.open {
		if n := f.node(o.file.Ino()); f.known[n] == 0 { // it was looked up by an earlier process
			nodes = append(nodes, n)
		}
	}
	f.mu.Unlock()
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer f.awaitExpiryIfMuted()
		defer f.dropNames(ctx, nodes, drops) // last, because a lookup that waits for the hub can block it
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
				f.dropPages(n, 0, 0)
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
