package spoke

import (
	"context"
	"sync"
	"time"

	"github.com/spokefs/spokefs/cache/journal"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/content"
)

// quotaStep is how many bytes are asked for ahead of what is written into a tree with a quota (A25).
const quotaStep = 64 << 20

// quotaIdle is how long credit is kept that nobody uses: others may need it.
const quotaIdle = 10 * time.Second

// byteQuotas are what this node may write into trees with a quota before it publishes it, so that a
// full tree is met by the write and not by a later fsync. If the grant limits bytes, tree 0 stands for all
// that is in none.
type byteQuotas struct {
	mu    sync.Mutex // guards trees; nothing is called under it
	trees map[fabric.Ino]*byteReservation
}

// byteReservation is one tree's.
type byteReservation struct {
	request latch // one question to the hub at a time; taken before mu

	mu       sync.Mutex // guards what follows; nothing is called under it
	reserved int64      // promised by the hub
	pending  int64      // what unpublished writes add to the tree at most
	lastUsed fabric.Instant
}

func (c *byteQuotas) forTree(tree fabric.Ino) *byteReservation {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.trees == nil {
		c.trees = map[fabric.Ino]*byteReservation{}
	}
	a := c.trees[tree]
	if a == nil {
		a = &byteReservation{}
		c.trees[tree] = a
	}
	return a
}

// reset forgets all credit: it went with the session.
func (c *byteQuotas) reset() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, a := range c.trees {
		a.mu.Lock()
		a.reserved = 0
		a.mu.Unlock()
	}
}

// take counts n bytes if there is credit for them.
func (a *byteReservation) take(n int64, now fabric.Instant) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.lastUsed = now
	if a.pending+n > a.reserved {
		return false
	}
	a.pending += n
	return true
}

// reserveQuota counts what a write adds to its tree, and asks the hub for more credit if need be. Quota:
// the tree is full. paid is to be given back if the write is not made.
func (s *Spoke) reserveQuota(ctx context.Context, n *inode, f *file, c *contentChange) (paid int64, err error) {
	s.mu.Lock()
	tree := n.state.Tree
	s.mu.Unlock()
	if tree == 0 && s.access.Load().Bytes == 0 || c.record.Type != journal.Write {
		return 0, nil
	}
	adds := int64(len(c.data))
	if !c.append {
		adds = f.growth(c.record.Off, adds)
	}
	a := s.quota.forTree(tree)
	if adds == 0 || a.take(adds, s.deps.Boot()) {
		f.chargeQuota(tree, adds)
		return adds, nil
	}
	if err := a.request.Acquire(ctx); err != nil {
		return 0, err
	}
	defer a.request.Unlock()
	if !a.take(adds, s.deps.Boot()) { // another may have asked meanwhile
		a.mu.Lock()
		least := a.pending + adds
		a.mu.Unlock()
		if err := s.requestQuota(ctx, a, &namespace.Reserve{Tree: tree, Bytes: least + quotaStep, Least: least}); err != nil {
			return 0, err
		}
		if !a.take(adds, s.deps.Boot()) {
			return 0, fabric.Quota
		}
	}
	f.chargeQuota(tree, adds)
	return adds, nil
}

// requestQuota asks the hub for credit; ask is held.
func (s *Spoke) requestQuota(ctx context.Context, a *byteReservation, op *namespace.Reserve) error {
	res, err := s.sendOps(ctx, op)
	if err != nil {
		return err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.reserved = res[0].Credit
	if res[0].Code != fabric.OK {
		return res[0].Code
	}
	return nil
}

// settleQuota takes note that so many bytes of what a file owed are published or given up; grown is what
// the hub took from the credit for them.
func (s *Spoke) settleQuota(f *file, left, grown int64) {
	f.mu.Lock()
	tree, gone := f.tree, f.quotaPending-min(f.quotaPending, left)
	f.quotaPending -= gone
	f.mu.Unlock()
	if gone == 0 && (tree == 0 || grown == 0) {
		return
	}
	a := s.quota.forTree(tree)
	a.mu.Lock()
	defer a.mu.Unlock()
	a.pending -= gone
	a.reserved = max(a.reserved-max(grown, 0), 0)
}

// refundQuota takes back what afford counted for a write that was not made.
func (s *Spoke) refundQuota(f *file, paid int64) {
	f.mu.Lock()
	left := f.quotaPending - paid
	f.mu.Unlock()
	s.settleQuota(f, left, 0)
}

// releaseIdleQuota returns credit that has not been used for a while.
func (s *Spoke) releaseIdleQuota() {
	now := s.deps.Boot()
	s.quota.mu.Lock()
	defer s.quota.mu.Unlock()
	for tree, a := range s.quota.trees {
		if !a.request.TryLock() {
			continue
		}
		a.mu.Lock()
		idle := a.pending == 0 && a.reserved > 0 && now.Sub(a.lastUsed) > quotaIdle
		if idle {
			a.reserved = 0 // who writes now asks, and waits for this
		}
		a.mu.Unlock()
		if !idle {
			a.request.Unlock()
			continue
		}
		s.workers.Go(func() {
			defer a.request.Unlock()
			if err := s.requestQuota(s.ctx, a, &namespace.Reserve{Tree: tree}); err != nil && s.ctx.Err() == nil {
				s.deps.Slog.Warn("credit is not given back", "tree", tree, "err", err)
			}
		})
	}
}

// growth is how many bytes a write may add to what the file uses.
func (f *file) growth(off, n int64) (growth int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	full := int64(0) // up to where the hub's content has no holes
	if f.base.Used == f.base.Size {
		full = f.base.Size
	}
	f.overlay.Spans(off, off+n, func(sp content.Span) bool {
		switch {
		case sp.Piece == nil:
			growth += max(sp.Off+sp.Len-max(sp.Off, full), 0)
		case sp.Piece.Hole:
			growth += sp.Len
		}
		return true
	})
	return growth
}

func (f *file) chargeQuota(tree fabric.Ino, n int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.tree = tree
	f.quotaPending += n
}
