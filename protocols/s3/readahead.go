package s3

import (
	"context"
	"iter"
	"slices"
	"strings"
	"sync"

	"github.com/spokefs/spokefs/fabric"
)

const (
	// maxParallel is how many calls of the file system one request has in flight.
	maxParallel = 128
	// A listing may read firstAhead directories early, and aheadGrowth more for each that it has needed. So a page that
	// one large directory fills fetches few others.
	firstAhead, aheadGrowth = 8, 4
	// peekEntries is how many entries of a directory that is read early are searched for further directories.
	peekEntries = 32
)

// inParallel calls do for each number below n, and waits for all calls.
func inParallel(n int, do func(i int)) {
	var wg sync.WaitGroup
	for first := range min(maxParallel, n) {
		wg.Go(func() {
			for i := first; i < n; i += maxParallel {
				do(i)
			}
		})
	}
	wg.Wait()
}

// readAhead brings the directories that a walk is about to enter into the spoke's cache, so that their round trips
// overlap. It passes on neither results nor errors: the walk asks again.
type readAhead struct {
	v       *view
	descend bool // the walk lists subdirectories, and does not only name them
	max     int  // keys in the page
	sem     chan struct{}
	running sync.WaitGroup

	mu      sync.Mutex
	needed  int                   // directories that the walk has reached
	started map[fabric.Ino]string // with their paths, which only order them
	waiting []foundDir            // beyond the allowance, by path
}

// foundDir is a directory below one that was read early.
type foundDir struct {
	path string
	ino  fabric.Ino
}

func newReadAhead(v *view, l listing) *readAhead {
	return &readAhead{
		v: v, descend: l.delimiter != "/", max: l.max,
		sem: make(chan struct{}, maxParallel), started: map[fabric.Ino]string{},
	}
}

// entries yields a directory's entries by name, as far as they start with only. It starts on the subdirectories among
// them some entries early.
func (r *readAhead) entries(ctx context.Context, dir fabric.Ino, from, only string) iter.Seq2[fabric.Entry, error] {
	return func(yield func(fabric.Entry, error) bool) {
		var queue []fabric.Entry
		var failure error
		window := r.advance(ctx, fabric.TypeNone)
		for e, err := range r.v.ReadDir(ctx, dir, fabric.Pos{ByName: true, At: from}) {
			if failure = err; err != nil || !strings.HasPrefix(e.Name, only) {
				break
			}
			r.start(ctx, dir, &e, false)
			if queue = append(queue, e); len(queue) < window {
				continue
			}
			window = r.advance(ctx, queue[0].Attr.Type)
			if !yield(queue[0], nil) {
				return
			}
			queue = queue[1:]
		}
		for _, e := range queue {
			r.advance(ctx, e.Attr.Type)
			if !yield(e, nil) {
				return
			}
		}
		if failure != nil {
			yield(fabric.Entry{}, failure)
		}
	}
}

// advance notes that the walk has reached an entry, and returns how many entries to stay ahead of it.
func (r *readAhead) advance(ctx context.Context, reached fabric.Type) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	if reached == fabric.TypeDir {
		r.needed++
		r.startWaitingLocked(ctx)
	}
	return min(r.allowanceLocked(), maxParallel, r.max)
}

func (r *readAhead) allowanceLocked() int { return firstAhead + aheadGrowth*r.needed }

// start reads an entry in the background if it is a directory. nested is set if the walk has not reached its parent.
func (r *readAhead) start(ctx context.Context, parent fabric.Ino, e *fabric.Entry, nested bool) {
	if e.Attr.Type != fabric.TypeDir || e.Name == hidden {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	dir := foundDir{r.started[parent] + "/" + e.Name, e.Attr.Ino}
	if !nested {
		r.startLocked(ctx, dir)
		return
	}
	at, _ := slices.BinarySearchFunc(r.waiting, dir, func(a, b foundDir) int { return strings.Compare(a.path, b.path) })
	r.waiting = slices.Insert(r.waiting, at, dir)
	r.waiting = r.waiting[:min(len(r.waiting), r.max)]
	r.startWaitingLocked(ctx)
}

func (r *readAhead) startWaitingLocked(ctx context.Context) {
	for ; len(r.waiting) > 0 && len(r.started) < r.allowanceLocked(); r.waiting = r.waiting[1:] {
		r.startLocked(ctx, r.waiting[0])
	}
}

func (r *readAhead) startLocked(ctx context.Context, dir foundDir) {
	if _, ok := r.started[dir.ino]; ok {
		return
	}
	r.started[dir.ino] = dir.path
	r.running.Go(func() {
		select {
		case r.sem <- struct{}{}:
			r.read(ctx, dir.ino)
			<-r.sem
		case <-ctx.Done():
		}
	})
}

func (r *readAhead) read(ctx context.Context, dir fabric.Ino) {
	if mark, err := r.v.mark(ctx, dir); err != nil || !r.descend && mark != markEmptied {
		return
	}
	seen := 0
	for e, err := range r.v.ReadDir(ctx, dir, fabric.Pos{}) { // a spoke does not cache a listing by name
		if seen++; err != nil || seen > peekEntries {
			return
		}
		r.start(ctx, dir, &e, true)
	}
}
