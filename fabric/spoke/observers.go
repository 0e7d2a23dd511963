package spoke

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// observers is the set of front ends whose kernels cache data of this namespace.
// See "Kernel caches" in docs/internals/coherence.md.
type observers struct {
	log *slog.Logger

	mu     sync.Mutex // guards the fields below; never held while an observer is called
	all    []*observer
	lastID fabric.Watcher
}

// observer is a registered observer.
type observer struct {
	id fabric.Watcher
	o  fabric.Observer
}

// add registers an observer, and returns its ID and a function that removes it.
func (set *observers) add(o fabric.Observer) (fabric.Watcher, func()) {
	set.mu.Lock()
	defer set.mu.Unlock()
	set.lastID++
	w := &observer{set.lastID, o}
	set.all = append(set.all, w)
	return w.id, func() {
		set.mu.Lock()
		defer set.mu.Unlock()
		set.all = slices.DeleteFunc(set.all, func(x *observer) bool { return x == w })
	}
}

// except returns all observers but skip, which is usually the one that made the change.
func (set *observers) except(skip fabric.Watcher) (others []*observer) {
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

// invalidate makes observers drop keys, and returns when they have.
func (set *observers) invalidate(ctx context.Context, keys []fabric.Key, skip fabric.Watcher) {
	for _, w := range set.except(skip) {
		c, cancel := context.WithTimeout(ctx, observerTimeout)
		if err := w.o.Invalidate(c, keys); err != nil && ctx.Err() == nil {
			set.log.Warn("kernel cache invalidation failed", "watcher", w.id, "err", err)
		}
		cancel()
	}
}

// invalidateAll makes all observers drop everything. They work in parallel, because the lease may be about to lapse.
func (set *observers) invalidateAll(ctx context.Context) {
	var wg sync.WaitGroup
	for _, w := range set.except(0) {
		wg.Go(func() {
			c, cancel := context.WithTimeout(ctx, observerTimeout)
			defer cancel()
			if err := w.o.InvalidateAll(c); err != nil && ctx.Err() == nil {
				set.log.Warn("full kernel cache invalidation failed", "watcher", w.id, "err", err)
			}
		})
	}
	wg.Wait()
}

// invalidatePages makes the node's observers drop a range of a file, except the one that has changed it.
func (set *observers) invalidatePages(ctx context.Context, ino fabric.Ino, off, n int64, skip fabric.Watcher) {
	if len(set.except(skip)) > 0 {
		set.invalidate(ctx, []fabric.Key{{Kind: fabric.KeyPages, Ino: ino, Off: off, Len: n}}, skip)
	}
}

// invalidateOp tells the node's other observers what an op changed.
func (set *observers) invalidateOp(ctx context.Context, op namespace.Op, r *namespace.OpResult, skip fabric.Watcher) {
	if len(set.except(skip)) == 0 {
		return
	}
	var keys []fabric.Key
	for _, a := range []*fabric.Attr{&r.Attr, &r.Dir.After, &r.Dir2.After, &r.Lost} {
		if a.Ino != 0 {
			keys = append(keys, fabric.Key{Kind: fabric.KeyAttr, Ino: a.Ino})
		}
	}
	for _, t := range entryNames(op) {
		keys = append(keys, fabric.Key{Kind: fabric.KeyEntry, Ino: t.dir, Name: t.name})
	}
	set.invalidate(ctx, keys, skip)
}
