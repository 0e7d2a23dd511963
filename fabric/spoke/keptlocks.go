package spoke

import (
	"context"

	"golang.org/x/sync/errgroup"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/locktable"
)

// The locks of a mount that outlives its process pass to the next one. The hub's leader reserves them in between, and says
// whether it has done so without a gap. See docs/decisions/locks.md.

// Locks returns the locks of the owners that have locked through this file. fenced means that the file has lost a lock, or
// takes no more writes because its user has.
func (h *handle) Locks() (locks []fabric.Lock, fenced bool) {
	locks = h.s.locks.table().Through(&h.lockLost)
	return locks, h.writesFenced()
}

// KeepLocks makes Spoke.Close leave those locks to the next process.
func (h *handle) KeepLocks() { h.s.locks.table().Keep(&h.lockLost) }

// ReclaimLock takes over a lock that the previous process has kept. It fails if anybody else can have had the
// lock in between.
func (h *handle) ReclaimLock(ctx context.Context, l fabric.Lock) error {
	s := h.s
	return h.v.runLockOp(ctx, h.ino, l, func(t *locktable.Table, o *locktable.Owner, l fabric.Lock) ([]namespace.Op, error) {
		if !t.Continued() {
			return nil, fabric.Fenced
		}
		if o.Has(l) { // through another of the owner's files
			return h.v.recordLock(o, h.ino, l, h, 0), nil
		}
		res, err := s.locks.cached.run(h.ino, l.Kind, &namespace.Lock{Ino: h.ino, Lock: l})
		if err != nil {
			return nil, err
		}
		if res[0].Code != fabric.OK {
			return nil, res[0].Code
		}
		if res[0].Number == 0 {
			s.locks.cached.run(h.ino, l.Kind, &namespace.Unlock{Ino: h.ino, Lock: l}) // it fails only if the session ends
			return nil, fabric.Fenced
		}
		return h.v.recordLock(o, h.ino, l, h, 0), nil
	})
}

// keptReports is how many inodes' locks reportKept reports at once.
const keptReports = 64

// reportKept asks the hub to reserve the kept locks for the next process, by waiting for locks that the session has.
func (lm *lockManager) reportKept(ctx context.Context) {
	lm.mu.Lock()
	ss := lm.sess
	kept := lm.current.Kept()
	lm.mu.Unlock()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), fabric.Stuck) // also if publishing has used up ctx
	defer cancel()
	if lm.table().OutlivesProcess() { // otherwise they end with the session
		if err := lm.cached.returnAll(ctx); err != nil {
			lm.deps.Slog.Warn("cannot return cached locks; the locks under them end", "err", err)
		}
	}
	var all errgroup.Group
	all.SetLimit(keptReports)
	for ino, locks := range kept {
		all.Go(func() error { return ss.link.Hub.Await(ctx, ino, locks) })
	}
	if err := all.Wait(); err != nil {
		lm.deps.Slog.Warn("cannot pass locks on to the next process; their files will fail", "err", err)
	}
}
