package sim

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/caller"
)

// kernel is what a kernel keeps of a FUSE mount: attributes as long as it was told, and the pages of
// files read through its cache until it is told to drop them or sees that size or mtime have changed. It
// implements fabric.Observer. As in Linux, pages that are being read are dropped when the read has been
// answered, and who asked for it waits: so a request that waits for its own invalidation shows as a hang.
type kernel struct {
	p    *process
	from fabric.Watcher
	stop func()

	mu      sync.Mutex // guards what follows
	attrs   map[fabric.Ino]cached
	seen    map[fabric.Ino]fabric.Attr // what pages were read under
	pages   map[fabric.Ino][]byte
	reading map[fabric.Ino]map[chan struct{}]bool // closed when answered
	// dropped counts invalidations, all those of everything: attributes asked for before one are not cached.
	dropped map[fabric.Ino]uint64
	all     uint64
}

type cached struct {
	fabric.Attr
	until fabric.Instant
}

func newKernel(p *process) *kernel {
	k := &kernel{p: p, attrs: map[fabric.Ino]cached{}, seen: map[fabric.Ino]fabric.Attr{}, pages: map[fabric.Ino][]byte{}, reading: map[fabric.Ino]map[chan struct{}]bool{},
		dropped: map[fabric.Ino]uint64{}}
	k.from, k.stop = p.portal.Watch(k)
	return k
}

// Invalidate implements fabric.Observer.
func (k *kernel) Invalidate(ctx context.Context, keys []fabric.Key) error {
	for _, key := range keys {
		if key.Kind == fabric.KeyEntry {
			continue // on a mount that may be written no entry is kept
		}
		if w := k.p.node.w; w.faults.kernels && w.faulty() {
			pause(ctx, between(w.chance.of("late kernel", k.p.node.name, key.Ino), time.Microsecond, time.Second))
		}
		k.mu.Lock()
		k.dropped[key.Ino]++
		delete(k.attrs, key.Ino)
		k.mu.Unlock()
		if key.Kind == fabric.KeyPages {
			if err := k.drop(ctx, key.Ino); err != nil {
				return err
			}
		}
	}
	return nil
}

// wrote is what the kernel does with what it has of a file that it has written past its cache.
func (k *kernel) wrote(ino fabric.Ino) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.dropped[ino]++
	delete(k.attrs, ino)
	delete(k.pages, ino)
}

// drop drops the pages of a file once the reads that are under way have been answered.
func (k *kernel) drop(ctx context.Context, ino fabric.Ino) error {
	began := time.Now()
	r := k.p.node.w.chance.of("kernel", k.p.node.name, ino)
	slow := 2 * time.Millisecond
	if r.IntN(4) == 0 {
		slow = 400 * time.Millisecond
	}
	pause(ctx, between(r, time.Microsecond, slow))
	k.mu.Lock()
	delete(k.pages, ino)
	var waits []chan struct{}
	for c := range k.reading[ino] {
		waits = append(waits, c)
	}
	k.mu.Unlock()
	for _, c := range waits {
		select {
		case <-c:
		case <-ctx.Done():
			w := k.p.node.w
			excused := w.lasting || w.faulty() || w.cutSince(began) || w.hubs.bucket.downSince(began)
			if errors.Is(ctx.Err(), context.DeadlineExceeded) && !excused {
				w.fail("%s: an invalidation of inode %#x waits for a request that waits for it", k.p.node.name, uint64(ino))
			}
			return ctx.Err()
		}
	}
	if len(waits) > 0 {
		k.mu.Lock()
		delete(k.pages, ino)
		k.mu.Unlock()
	}
	pause(ctx, between(r, time.Microsecond, 2*time.Millisecond)) // the way back to who asked
	return nil
}

// InvalidateAll implements fabric.Observer.
func (k *kernel) InvalidateAll(ctx context.Context) error {
	k.mu.Lock()
	k.all++
	clear(k.attrs)
	inos := make(map[fabric.Ino]bool)
	for ino := range k.pages {
		inos[ino] = true
	}
	for ino := range k.reading {
		inos[ino] = true
	}
	k.mu.Unlock()
	for ino := range inos {
		if err := k.drop(ctx, ino); err != nil {
			return err
		}
	}
	return nil
}

// attr is stat(2): the kernel asks only for what it does not have.
func (k *kernel) attr(ctx context.Context, fs fabric.FS, ino fabric.Ino) (fabric.Attr, error) {
	k.mu.Lock()
	a, ok := k.attrs[ino]
	version := k.dropped[ino] + k.all
	k.mu.Unlock()
	if ok && k.p.node.clock.Boot() < a.until {
		return a.Attr, nil
	}
	fresh, err := fs.Stat(ctx, ino)
	if err != nil {
		return fresh, err
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if old, ok := k.seen[ino]; ok && (old.Size != fresh.Size || old.Mtime != fresh.Mtime) {
		delete(k.pages, ino)
	}
	k.seen[ino] = fresh
	if version == k.dropped[ino]+k.all {
		k.attrs[ino] = cached{fresh, k.p.node.clock.Boot().Add(fresh.Fresh)}
	}
	return fresh, nil
}

// read reads a whole file through the cache.
func (k *kernel) read(ctx context.Context, fs fabric.FS, f fabric.File, size int, direct bool) ([]byte, error) {
	ino := f.Ino()
	if !direct {
		if _, err := k.attr(ctx, fs, ino); err != nil {
			return nil, err
		}
		k.mu.Lock()
		p, ok := k.pages[ino]
		k.mu.Unlock()
		if ok {
			return p, nil
		}
	}
	answered := make(chan struct{})
	if !direct {
		k.mu.Lock()
		if k.reading[ino] == nil {
			k.reading[ino] = map[chan struct{}]bool{}
		}
		k.reading[ino][answered] = true
		k.mu.Unlock()
	}
	p := make([]byte, size)
	n, err := f.ReadAt(context.WithValue(ctx, caller.CachesKey{}, !direct), p, 0)
	if !direct {
		k.mu.Lock()
		if err == nil {
			k.pages[ino] = p[:n]
		}
		delete(k.reading[ino], answered)
		if len(k.reading[ino]) == 0 {
			delete(k.reading, ino)
		}
		close(answered)
		k.mu.Unlock()
	}
	return p[:n], err
}
