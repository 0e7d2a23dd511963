package maintenance

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/spokefs/spokefs/fabric/hub/collect"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/transfer"
)

// unreadable decides whether a manifest node that cannot be read ends the marking. It may be called concurrently.
type unreadable func(error) error

// abortMarking aborts marking at an unreadable manifest node, whose children would otherwise be taken for garbage.
func abortMarking(err error) error { return err }

// markRoots marks everything reachable from the roots in one view of the state.
func (c *Collector) markRoots(ctx context.Context, space collect.Space, unread unreadable) error {
	v, done := c.deps.State.View()
	defer done()
	return c.mark(ctx, space, namespace.Roots(v), unread)
}

// markTouched marks everything reachable from blobs that were referenced again since the collection began.
func (c *Collector) markTouched(ctx context.Context) error {
	v, done := c.deps.State.View()
	defer done()
	return c.mark(ctx, collect.ForCollection, func(yield func(namespace.Root) bool) {
		for r := range namespace.Touched(v) {
			if !yield(namespace.Root{Ref: r, Kind: storage.Node}) {
				return
			}
		}
	}, abortMarking)
}

// mark marks everything reachable from roots, with up to Config.Markers goroutines.
func (c *Collector) mark(ctx context.Context, space collect.Space, roots iter.Seq[namespace.Root], unread unreadable) error {
	markers, marking := errgroup.WithContext(ctx)
	markers.SetLimit(c.cfg.Markers)
	for batch := range growingBatches(roots, c.cfg.Batch, c.cfg.Markers) {
		work := func() error { return c.markBatch(marking, space.Marker(c.marks), batch, unread) }
		if c.cfg.Markers == 1 { // in order, which simulations need
			if err := work(); err != nil {
				return err
			}
			continue
		}
		markers.Go(work)
		if marking.Err() != nil {
			break
		}
	}
	return cmp.Or(markers.Wait(), ctx.Err()) // the markers may all have finished before the loop was cut short
}

// growingBatches cuts roots into batches that start small, so that a few huge files also keep all markers busy.
func growingBatches(roots iter.Seq[namespace.Root], largest, markers int) iter.Seq[[]namespace.Root] {
	return func(yield func([]namespace.Root) bool) {
		var batch []namespace.Root
		seen := 0
		for r := range roots {
			batch, seen = append(batch, r), seen+1
			if len(batch) == largest || markers > 1 && len(batch) > seen/(4*markers) {
				if !yield(batch) {
					return
				}
				batch = nil
			}
		}
		yield(batch) // even if it is empty, so that a cancelled context is noticed
	}
}

func (c *Collector) markBatch(ctx context.Context, m *collect.Marker, roots []namespace.Root, unread unreadable) error {
	for _, r := range roots {
		m.Mark(r.Ref, r.Kind)
	}
	for ctx.Err() == nil {
		nodes := m.Next(c.cfg.Batch)
		if len(nodes) == 0 {
			return nil
		}
		left := len(nodes)
		for b, err := range c.deps.Packs.Fetch(ctx, transfer.Request{Class: storage.Scrub}, nodes) {
			left--
			if sum, err := c.summarize(b, err); err == nil {
				m.Parts(b.Ref, sum.Level, sum.Children)
			} else if err := unread(fmt.Errorf("read manifest node %s: %w", b.Ref, err)); err != nil {
				return err
			}
		}
		if left > 0 {
			return fmt.Errorf("%d manifest nodes were not read: %w", left, storage.ErrUnavailable)
		}
	}
	return ctx.Err()
}

// lockedView makes a view safe for concurrent use, and for writes during a scan.
type lockedView struct {
	mu   sync.Mutex
	view kv.View
}

func (l *lockedView) Get(key []byte) ([]byte, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	value, ok := l.view.Get(key)
	return slices.Clone(value), ok
}

func (l *lockedView) Preload(keys [][]byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.view.Preload(keys)
}

func (l *lockedView) Set(key, value []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.view.Set(key, value)
}

func (l *lockedView) Delete(key []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.view.Delete(key)
}

func (l *lockedView) DeleteRange(from, to []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.view.DeleteRange(from, to)
}

func (l *lockedView) Scan(from, to []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func([]byte, []byte) bool) {
		for page := l.page(from, to); len(page) > 0; page = l.page(append(page[len(page)-1][0], 0), to) {
			for _, pair := range page {
				if !yield(pair[0], pair[1]) {
					return
				}
			}
		}
	}
}

func (l *lockedView) page(from, to []byte) (page [][2][]byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for key, value := range l.view.Scan(from, to) {
		page = append(page, [2][]byte{slices.Clone(key), slices.Clone(value)})
		if len(page) == 256 {
			break
		}
	}
	return page
}
