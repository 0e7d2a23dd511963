// Package observers tells the front ends whose kernels cache a namespace's data what to drop. See "Kernel caches" in
// docs/internals/coherence.md.
package observers

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/internal/waits"
)

// Set is a set of observers. It is safe for concurrent use.
type Set struct {
	Log *slog.Logger

	mu     sync.Mutex // guards the fields below; never held while an observer is called
	all    []*observer
	lastID fabric.Watcher
}

// observer is a registered observer.
type observer struct {
	id fabric.Watcher
	o  fabric.Observer
	// firstTimeout and lastTimeout span its latest run of invalidations that have timed out. Set.mu guards them.
	firstTimeout, lastTimeout time.Time
}

// Add registers an observer, and returns its ID and a function that removes it.
func (set *Set) Add(o fabric.Observer) (fabric.Watcher, func()) {
	set.mu.Lock()
	defer set.mu.Unlock()
	set.lastID++
	w := &observer{id: set.lastID, o: o}
	set.all = append(set.all, w)
	return w.id, func() {
		set.mu.Lock()
		defer set.mu.Unlock()
		set.all = slices.DeleteFunc(set.all, func(x *observer) bool { return x == w })
	}
}

// except returns all observers but skip, which is usually the one that made the change.
func (set *Set) except(skip fabric.Watcher) (others []*observer) {
	set.mu.Lock()
	defer set.mu.Unlock()
	for _, w := range set.all {
		if w.id != skip {
			others = append(others, w)
		}
	}
	return others
}

// observerTimeout is how long an observer may take before we assume that its kernel is stuck. The lease bounds the
// harm.
const observerTimeout = 10 * time.Second

// Invalidate makes observers drop keys, and returns when they have.
func (set *Set) Invalidate(ctx context.Context, keys []fabric.Key, skip fabric.Watcher) {
	for _, w := range set.except(skip) {
		c, cancel := context.WithTimeout(ctx, observerTimeout)
		if err := w.o.Invalidate(c, keys); err != nil && ctx.Err() == nil {
			set.Log.Warn("kernel cache invalidation failed", "watcher", w.id, "err", err)
		}
		set.noteEnd(w, c.Err())
		cancel()
	}
}

// InvalidateAll makes all observers drop everything. They work in parallel, because the lease may be about to lapse.
func (set *Set) InvalidateAll(ctx context.Context) {
	var wg sync.WaitGroup
	for _, w := range set.except(0) {
		wg.Go(func() {
			c, cancel := context.WithTimeout(ctx, observerTimeout)
			defer cancel()
			if err := w.o.InvalidateAll(c); err != nil && ctx.Err() == nil {
				set.Log.Warn("full kernel cache invalidation failed", "watcher", w.id, "err", err)
			}
			set.noteEnd(w, c.Err())
		})
	}
	wg.Wait()
}

// stuckMemory is how long after its last timeout an observer counts as stuck. Only an invalidation could show more.
const stuckMemory = time.Minute

// noteEnd records how an observer's invalidation has ended, by the error of its context.
func (set *Set) noteEnd(w *observer, ctxErr error) {
	set.mu.Lock()
	defer set.mu.Unlock()
	switch {
	case ctxErr == nil:
		w.lastTimeout = time.Time{}
	case errors.Is(ctxErr, context.DeadlineExceeded):
		if time.Since(w.lastTimeout) > stuckMemory {
			w.firstTimeout = time.Now()
		}
		w.lastTimeout = time.Now()
	}
}

// Stuck describes the observers whose invalidations keep timing out, if there are any.
func (set *Set) Stuck() []waits.Summary {
	set.mu.Lock()
	defer set.mu.Unlock()
	stuck := waits.Summary{For: "the kernel of a mount to drop what it has cached"}
	for _, w := range set.all {
		if time.Since(w.lastTimeout) <= stuckMemory {
			stuck.Count++
			stuck.Longest = max(stuck.Longest, w.lastTimeout.Sub(w.firstTimeout)+observerTimeout)
		}
	}
	if stuck.Count == 0 {
		return nil
	}
	stuck.Stalled = stuck.Longest
	return []waits.Summary{stuck}
}

// InvalidatePages makes the node's observers drop a range of a file, except the one that has changed it.
func (set *Set) InvalidatePages(ctx context.Context, ino fabric.Ino, off, n int64, skip fabric.Watcher) {
	if len(set.except(skip)) > 0 {
		set.Invalidate(ctx, []fabric.Key{{Kind: fabric.KeyPages, Ino: ino, Off: off, Len: n}}, skip)
	}
}

// InvalidateOp tells the node's other observers what an op changed.
func (set *Set) InvalidateOp(ctx context.Context, op namespace.Op, r *namespace.OpResult, skip fabric.Watcher) {
	if len(set.except(skip)) == 0 {
		return
	}
	var keys []fabric.Key
	for _, a := range []*fabric.Attr{&r.Attr, &r.Dir.After, &r.Dir2.After, &r.Lost} {
		if a.Ino != 0 {
			keys = append(keys, fabric.Key{Kind: fabric.KeyAttr, Ino: a.Ino})
		}
	}
	for _, t := range namespace.FootprintOf(op).Entries {
		keys = append(keys, fabric.Key{Kind: fabric.KeyEntry, Ino: t.Dir, Name: t.Name})
	}
	set.Invalidate(ctx, keys, skip)
}

// Any reports whether the set has an observer.
func (set *Set) Any() bool { return len(set.except(0)) > 0 }
