package spoke

import (
	"context"
	"sync"

	"github.com/spokefs/spokefs/fabric"
)

// StatFSAt implements fabric.DirStatFS.
func (v *view) StatFSAt(ctx context.Context, ino fabric.Ino) (fabric.Usage, error) {
	if err := v.checkPermitted(); err != nil {
		return fabric.Usage{}, err
	}
	ctx, cancel := v.withFailAfter(ctx)
	defer cancel()
	return v.s.usageAt(ctx, ino.Live())
}

// Usage asks the hub how much the namespace holds.
func (s *Spoke) Usage(ctx context.Context) (fabric.Usage, error) {
	return s.usageAt(ctx, fabric.RootIno)
}

func (s *Spoke) usageAt(ctx context.Context, dir fabric.Ino) (fabric.Usage, error) {
	return callHub(ctx, s.strict(), func(ctx context.Context, ss *session) (fabric.Usage, error) {
		return ss.link.Hub.StatFS(ctx, dir)
	})
}

// preallocation is the quota that an open file has set aside. The tree's reservation counts it like an unpublished
// write.
type preallocation struct {
	mu    sync.Mutex // guards what follows; locked before tree.mu
	tree  *byteReservation
	bytes int64
	end   int64 // of the last range in the file that was asked for
}

// release returns up to n bytes to the tree's reservation.
func (p *preallocation) release(n int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if n = min(n, p.bytes); n > 0 {
		p.bytes -= n
		p.tree.mu.Lock()
		defer p.tree.mu.Unlock()
		p.tree.pending -= n
	}
}

// Reserve sets quota aside for a range until it is written or the file is closed. It returns Quota if the tree is full.
func (h *handle) Reserve(ctx context.Context, off, n int64) error {
	if err := h.v.checkPermitted(); err != nil {
		return err
	}
	switch {
	case h.mode&fabric.OpenWrite == 0:
		return fabric.Denied
	case off < 0 || n <= 0:
		return fabric.Invalid
	case off > fabric.MaxFileSize-n:
		return fabric.TooBig
	}
	ctx, cancel := h.v.withFailAfter(ctx)
	defer cancel()
	attr, err := h.s.strict().stat(ctx, h.ino)
	if err != nil || attr.Tree == 0 && h.s.access.Load().Bytes == 0 {
		return err
	}
	p := &h.prealloc
	p.mu.Lock()
	if p.tree == nil {
		p.tree = h.s.quota.forTree(attr.Tree)
	}
	// No more is needed than what would fill all of the file's holes, however the ranges overlap.
	a := p.tree
	need := min(n, max(off+n, p.end, attr.Size)-attr.Used-p.bytes)
	p.mu.Unlock()
	if need <= 0 {
		return nil
	}
	if err := h.s.quota.take(ctx, a, attr.Tree, need); err != nil {
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.bytes += need
	p.end = max(p.end, off+n)
	return nil
}
