package fuse

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/spokefs/spokefs/cache/plaincopy"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/protocols/fuse/internal/copies"
)

// With Config.Passthrough the kernel reads a large file straight from a local copy. It insists that all open files of a
// node are in the same mode and use the same copy, so the mode changes only while none is open.

// passthrough tracks the modes of a mount's open nodes.
type passthrough struct {
	copies  *copies.Set
	refused atomic.Bool // the kernel does not accept our copies

	upkeep     sync.WaitGroup
	stopUpkeep context.CancelFunc

	mu     sync.Mutex // guards byNode and the counts in it
	byNode map[uint64]*openNode
}

// openNode is a node that is open or being opened.
type openNode struct {
	users int

	turn    chan struct{} // held during an open or a release; guards the fields below
	opens   int
	backing int32        // the kernel's ID of copy if the node is in passthrough mode, else 0
	copy    *copies.Copy // likewise
}

// startPassthrough turns passthrough on if the mount asks for it and can have it. It is called before the first request.
func (f *files) startPassthrough(cfg Config) {
	if cfg.Passthrough == 0 {
		return
	}
	set, err := (*copies.Set)(nil), errors.New("it needs Linux 6.9 or later")
	if f.server.KernelSettings().Flags64()&fuse.CAP_PASSTHROUGH != 0 {
		set, err = copies.New(cfg.CopiesDir, cfg.Passthrough, time.Now)
	}
	if err != nil {
		f.log.Warn("passthrough is off", "portal", f.portal.Name(), "err", err)
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	f.passthrough = &passthrough{copies: set, stopUpkeep: cancel, byNode: map[uint64]*openNode{}}
	f.passthrough.upkeep.Go(func() { set.Scrub(ctx, func(node uint64) { f.repairCopy(ctx, node) }) })
	f.passthrough.upkeep.Go(func() {
		set.Sweep(ctx, func(node uint64, v copies.Version) bool { return f.isOutdated(ctx, node, v) })
	})
}

// isOutdated reports whether a node is known to be deleted, or to have another version.
func (f *files) isOutdated(ctx context.Context, node uint64, v copies.Version) bool {
	a, err := f.asRoot().Stat(ctx, f.ino(node))
	if err != nil {
		return fabric.CodeOf(err) == fabric.Stale
	}
	return a.Nlink == 0 || versionOf(&a) != v
}

func (f *files) stopPassthrough() {
	if f.passthrough == nil {
		return
	}
	f.passthrough.stopUpkeep()
	f.passthrough.upkeep.Wait()
	if err := f.passthrough.copies.Close(); err != nil {
		f.log.Warn("cannot remove the copies for passthrough", "err", err)
	}
}

// erasePassthrough empties the copies. Nothing else stops the kernel from reading those that are open.
func (f *files) erasePassthrough() {
	if err := f.passthrough.copies.Erase(); err != nil {
		f.log.Error("cannot erase the copies for passthrough; files that are open can still be read", "err", err)
	}
}

func versionOf(a *fabric.Attr) copies.Version {
	return copies.Version{Size: a.Size, Mtime: int64(a.Mtime), Ctime: int64(a.Ctime), Iver: a.Iver}
}

// sourceOf returns nil if the file has no cache that could share its copy.
func sourceOf(file fabric.File) plaincopy.Source {
	src, _ := file.(plaincopy.Source)
	return src
}

// use counts a user of a node in or out.
func (p *passthrough) use(node uint64, change int) *openNode {
	p.mu.Lock()
	defer p.mu.Unlock()
	n := p.byNode[node]
	if n == nil {
		n = &openNode{turn: make(chan struct{}, 1)}
		p.byNode[node] = n
	}
	if n.users += change; n.users == 0 {
		delete(p.byNode, node)
	}
	return n
}

// choosePassthrough decides the mode of a file that has been opened, and changes the reply to match.
func (f *files) choosePassthrough(ctx context.Context, o *openFile, out *fuse.OpenOut) (err error) {
	p, node := f.passthrough, f.node(o.file.Ino())
	n := p.use(node, 1)
	defer func() {
		if err != nil {
			p.use(node, -1)
		}
	}()
	select {
	case n.turn <- struct{}{}:
		defer func() { <-n.turn }()
	case <-ctx.Done():
		return fabric.Canceled
	}
	a, err := o.file.Stat(ctx)
	if err != nil {
		return err
	}
	flags := uint32(fuse.FOPEN_PASSTHROUGH | fuse.FOPEN_NOFLUSH)
	if n.backing == 0 {
		f.startCopy(n, o, &a)
	} else if !n.copy.Holds(versionOf(&a)) {
		switch err := f.refreshCopy(ctx, n.copy, a.Ino); {
		case errors.Is(err, copies.ErrNoRoom):
			flags |= fuse.FOPEN_DIRECT_IO // the kernel sends this file's reads to us after all
		case err != nil:
			return err
		}
	}
	if n.opens, o.node = n.opens+1, n; n.backing != 0 {
		out.OpenFlags, out.BackingID = flags, n.backing
	}
	return nil
}

// startCopy puts a node into passthrough mode if it can be, and otherwise lets this open file's reads fill its copy.
func (f *files) startCopy(n *openNode, o *openFile, a *fabric.Attr) {
	p := f.passthrough
	if p.refused.Load() {
		return
	}
	c, err := p.copies.Use(f.node(a.Ino), versionOf(a), sourceOf(o.file))
	if c == nil {
		if err != nil {
			f.log.Debug("no copy for passthrough", "ino", a.Ino, "err", err)
		}
		return
	}
	if n.opens > 0 || !c.Holds(versionOf(a)) {
		o.filling = c
		return
	}
	id, errno := f.server.RegisterBackingFd(&fuse.BackingMap{Fd: int32(c.File().Fd())})
	if errno != 0 {
		if c.Release(); !p.refused.Swap(true) {
			f.log.Warn("passthrough is off: it needs root, and a cache that is not on overlayfs or FUSE", "err", errno)
		}
		return
	}
	n.backing, n.copy = id, c
}

// refreshCopy brings a copy that is in use up to date, because a new open must see the current content.
func (f *files) refreshCopy(ctx context.Context, c *copies.Copy, ino fabric.Ino) error {
	file, err := f.asRoot().Open(ctx, ino, fabric.OpenRead|fabric.OpenFixed)
	if err != nil {
		return err
	}
	defer file.Close(ctx)
	a, err := file.Stat(ctx)
	if err != nil {
		return err
	}
	if err := c.Rewrite(versionOf(&a), func(p []byte, off int64) (int, error) { return file.ReadAt(ctx, p, off) }); err != nil {
		return err
	}
	c.Share(sourceOf(file))
	return nil
}

// repairCopy rewrites a damaged copy that the kernel is reading. Any other is replaced at the next open.
func (f *files) repairCopy(ctx context.Context, node uint64) {
	f.log.Warn("a copy for passthrough is damaged, and may have been read; replacing it", "portal", f.portal.Name(), "ino", f.ino(node))
	n := f.passthrough.use(node, 1)
	defer f.passthrough.use(node, -1)
	select {
	case n.turn <- struct{}{}:
		defer func() { <-n.turn }()
	case <-ctx.Done():
		return
	}
	if n.backing == 0 {
		return
	}
	if err := f.refreshCopy(ctx, n.copy, f.ino(node)); err != nil {
		f.log.Error("cannot replace a damaged copy before the next open", "portal", f.portal.Name(), "ino", f.ino(node), "err", err)
	}
}

// releasePassthrough ends an open file's part in the mode of its node.
func (f *files) releasePassthrough(o *openFile) {
	n := o.node
	n.turn <- struct{}{}
	if n.opens--; n.opens == 0 && n.backing != 0 {
		f.server.UnregisterBackingFd(n.backing)
		n.copy.Release()
		n.backing, n.copy = 0, nil
	}
	if o.filling != nil {
		o.filling.Release()
	}
	<-n.turn
	f.passthrough.use(f.node(o.file.Ino()), -1)
}
