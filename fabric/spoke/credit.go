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

// creditStep is how many bytes are asked for ahead of what is written into a tree with a quota (A25).
const creditStep = 64 << 20

// creditIdle is how long credit is kept that nobody uses: others may need it.
const creditIdle = 10 * time.Second

// credits are what this node may write into trees with a quota before it publishes it, so that a
// full tree is met by the write and not by a later fsync. If the grant limits bytes, tree 0 stands for all
// that is in none.
type credits struct {
	mu    sync.Mutex // guards trees; nothing is called under it
	trees map[fabric.Ino]*account
}

// account is one tree's.
type account struct {
	ask latch // one question to the hub at a time; taken before mu

	mu   sync.Mutex // guards what follows; nothing is called under it
	has  int64      // promised by the hub
	owes int64      // what unpublished writes add to the tree at most
	used fabric.Instant
}

func (c *credits) of(tree fabric.Ino) *account {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.trees == nil {
		c.trees = map[fabric.Ino]*account{}
	}
	a := c.trees[tree]
	if a == nil {
		a = &account{}
		c.trees[tree] = a
	}
	return a
}

// lost forgets all credit: it went with the session.
func (c *credits) lost() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, a := range c.trees {
		a.mu.Lock()
		a.has = 0
		a.mu.Unlock()
	}
}

// take counts n bytes if there is credit for them.
func (a *account) take(n int64, now fabric.Instant) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.used = now
	if a.owes+n > a.has {
		return false
	}
	a.owes += n
	return true
}

// afford counts what a write adds to its tree, and asks the hub for more credit if need be. Quota:
// the tree is full. paid is to be given back if the write is not made.
func (s *Spoke) afford(ctx context.Context, n *inode, f *file, c *change) (paid int64, err error) {
	s.mu.Lock()
	tree := n.state.Tree
	s.mu.Unlock()
	if tree == 0 && s.allowed.Load().Bytes == 0 || c.record.Type != journal.Write {
		return 0, nil
	}
	adds := int64(len(c.data))
	if !c.append {
		adds = f.adds(c.record.Off, adds)
	}
	a := s.credits.of(tree)
	if adds == 0 || a.take(adds, s.deps.Boot()) {
		f.owe(tree, adds)
		return adds, nil
	}
	if err := a.ask.Acquire(ctx); err != nil {
		return 0, err
	}
	defer a.ask.Unlock()
	if !a.take(adds, s.deps.Boot()) { // another may have asked meanwhile
		a.mu.Lock()
		least := a.owes + adds
		a.mu.Unlock()
		if err := s.reserve(ctx, a, &namespace.Reserve{Tree: tree, Bytes: least + creditStep, Least: least}); err != nil {
			return 0, err
		}
		if !a.take(adds, s.deps.Boot()) {
			return 0, fabric.Quota
		}
	}
	f.owe(tree, adds)
	return adds, nil
}

// reserve asks the hub for credit; ask is held.
func (s *Spoke) reserve(ctx context.Context, a *account, op *namespace.Reserve) error {
	res, err := s.change(ctx, op)
	if err != nil {
		return err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.has = res[0].Credit
	if res[0].Code != fabric.OK {
		return res[0].Code
	}
	return nil
}

// spent takes note that so many bytes of what a file owed are published or given up; grown is what
// the hub took from the credit for them.
func (s *Spoke) spent(f *file, left, grown int64) {
	f.mu.Lock()
	tree, gone := f.tree, f.owes-min(f.owes, left)
	f.owes -= gone
	f.mu.Unlock()
	if gone == 0 && (tree == 0 || grown == 0) {
		return
	}
	a := s.credits.of(tree)
	a.mu.Lock()
	defer a.mu.Unlock()
	a.owes -= gone
	a.has = max(a.has-max(grown, 0), 0)
}

// refund takes back what afford counted for a write that was not made.
func (s *Spoke) refund(f *file, paid int64) {
	f.mu.Lock()
	left := f.owes - paid
	f.mu.Unlock()
	s.spent(f, left, 0)
}

// returnIdle returns credit that has not been used for a while.
func (s *Spoke) returnIdle() {
	now := s.deps.Boot()
	s.credits.mu.Lock()
	defer s.credits.mu.Unlock()
	for tree, a := range s.credits.trees {
		if !a.ask.TryLock() {
			continue
		}
		a.mu.Lock()
		idle := a.owes == 0 && a.has > 0 && now.Sub(a.used) > creditIdle
		if idle {
			a.has = 0 // who writes now asks, and waits for this
		}
		a.mu.Unlock()
		if !idle {
			a.ask.Unlock()
			continue
		}
		s.done.Go(func() {
			defer a.ask.Unlock()
			if err := s.reserve(s.ctx, a, &namespace.Reserve{Tree: tree}); err != nil && s.ctx.Err() == nil {
				s.deps.Slog.Warn("credit is not given back", "tree", tree, "err", err)
			}
		})
	}
}

// adds is how many bytes a write may add to what the file uses.
func (f *file) adds(off, n int64) (adds int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	full := int64(0) // up to where the hub's content has no holes
	if f.base.Used == f.base.Size {
		full = f.base.Size
	}
	f.over.Spans(off, off+n, func(sp content.Span) bool {
		switch {
		case sp.Piece == nil:
			adds += max(sp.Off+sp.Len-max(sp.Off, full), 0)
		case sp.Piece.Hole:
			adds += sp.Len
		}
		return true
	})
	return adds
}

func (f *file) owe(tree fabric.Ino, n int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.tree = tree
	f.owes += n
}
