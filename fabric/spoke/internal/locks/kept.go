package locks

import (
	"context"

	"golang.org/x/sync/errgroup"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/locktable"
)

// The locks of a mount that outlives its process pass to the next one. The hub's leader reserves them in between, and says
// whether it has done so without a gap. See "Locks of a kept mount" in docs/internals/fuse.md.

// Reclaim takes over a lock that the previous process has kept. It fails if anybody else can have had the lock in between.
func (lm *Manager) Reclaim(ctx context.Context, r Request) error {
	return lm.run(ctx, r, func(t *locktable.Table, o *locktable.Owner, l fabric.Lock) ([]namespace.Op, error) {
		if !t.Continued() {
			return nil, fabric.Fenced
		}
		if o.Has(l) { // through another of the owner's files
			return lm.record(o, &r, l), nil
		}
		res, err := lm.cached.run(r.Ino, l.Kind, &namespace.Lock{Ino: r.Ino, Lock: l})
		if err != nil {
			return nil, err
		}
		if res[0].Code != fabric.OK {
			return nil, res[0].Code
		}
		if res[0].Number == 0 {
			lm.cached.run(r.Ino, l.Kind, &namespace.Unlock{Ino: r.Ino, Lock: l}) // it fails only if the session ends
			return nil, fabric.Fenced
		}
		return lm.record(o, &r, l), nil
	})
}

// keptReports is how many inodes' locks ReportKept reports at once.
const keptReports = 64

// ReportKept asks the hub to reserve the kept locks for the next process, by waiting for locks that the session has.
func (lm *Manager) ReportKept(ctx context.Context) {
	ss := lm.Hub.Current() // before the table, which is replaced before the session is
	kept := lm.Locks.Table().Kept()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), fabric.Stuck) // also if publishing has used up ctx
	defer cancel()
	if lm.Locks.Table().OutlivesProcess() { // otherwise they end with the session
		if err := lm.cached.returnAll(ctx); err != nil {
			lm.Log.Warn("cannot return cached locks; the locks under them end", "err", err)
		}
	}
	var all errgroup.Group
	all.SetLimit(keptReports)
	for ino, locks := range kept {
		all.Go(func() error { return ss.Hub.Await(ctx, ino, locks) })
	}
	if err := all.Wait(); err != nil {
		lm.Log.Warn("cannot pass locks on to the next process; their files will fail", "err", err)
	}
}
