package locks

import (
	"context"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/env"
	"github.com/spokefs/spokefs/fabric/spoke/internal/locktable"
)

// Wait calls try until that no longer returns Locked, each time the hub says that the lock is available. The hub never takes a
// lock for a waiter, so a caller that gives up never leaves a lock behind.
func (lm *Manager) Wait(ctx context.Context, ino fabric.Ino, l fabric.Lock, try func() error) error {
	for {
		if err := try(); fabric.CodeOf(err) != fabric.Locked {
			return err
		}
		t := lm.Locks.Table()
		w, err := t.AddWaiter(ino, l)
		if err != nil {
			return err
		}
		lm.reportWaiters(t, ino)
		err = lm.awaitLock(ctx, ino, t, w, try)
		t.RemoveWaiter(w)
		lm.reportWaiters(t, ino)
		if fabric.CodeOf(err) != fabric.Locked {
			return err
		}
	}
}

// reportAgainEvery is how often a waiter repeats its report. An older one that was delayed may have replaced it at the hub.
const reportAgainEvery = 10 * time.Second

// awaitLock tries the lock each time the hub says that it is available. It returns Locked if the session was lost, and
// with it the place in the queue.
func (lm *Manager) awaitLock(ctx context.Context, ino fabric.Ino, t *locktable.Table, w *locktable.Waiter, try func() error) error {
	again := time.NewTicker(reportAgainEvery)
	defer again.Stop()
	for {
		select {
		case <-again.C:
			lm.reportWaiters(t, ino)
			continue
		case <-w.Available():
		case <-t.Lost():
			return fabric.Locked
		case <-ctx.Done():
			return env.ContextError(ctx)
		}
		if err := try(); fabric.CodeOf(err) != fabric.Locked {
			return err
		}
		if t.Deadlocked(w) {
			return fabric.Loop
		}
	}
}

// reportWaiters tells the hub which locks this node waits for on an inode, and retries until that succeeds. There is
// one call per inode at a time, so the newest list arrives last.
func (lm *Manager) reportWaiters(t *locktable.Table, ino fabric.Ino) {
	if !t.NeedReport(ino) {
		return
	}
	lm.Go(func() {
		ss, err := lm.Hub.AwaitSession(lm.Ctx)
		for pause := env.RetryPause; err == nil && !t.IsLost(); { // once t is lost, ss belongs to the next table
			list, more := t.NextReport(ino)
			if !more {
				return
			}
			if ss.Hub.Await(ss.Ctx, ino, list) != nil {
				t.NeedReport(ino)
				if !env.Backoff(ss.Ctx, &pause) {
					return // the session has ended, and all its waits with it
				}
			}
		}
	})
}

// ReportAllWaiters repeats all reports, for a hub that may have a new leader.
func (lm *Manager) ReportAllWaiters() {
	t := lm.Locks.Table()
	for _, ino := range t.WaitedFor() {
		lm.reportWaiters(t, ino)
	}
}

// HandleAvailable wakes an owner's waiters. If there are none, it corrects the hub's list. The same message recalls a
// cached lock.
func (lm *Manager) HandleAvailable(ino fabric.Ino, kind fabric.LockKind, number uint64) {
	t := lm.Locks.Table()
	woken := t.Wake(locktable.Key{Ino: ino, Kind: kind, Owner: number})
	if number == namespace.CacheOwner {
		lm.cached.recall(ino, kind)
	} else if !woken {
		lm.reportWaiters(t, ino)
	}
}
