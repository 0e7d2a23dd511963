package upload

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/spokefs/spokefs/storage"
)

// shareConfig holds the limits and dependencies of a bundler or putQueue.
type shareConfig struct {
	Bytes int           // stored bytes in a full Put
	Puts  int           // that are not yet stored
	Quiet time.Duration // how long a bundle waits for another file; it waits 20 times as long in all
	// Busy reports whether a file is being chunked, and so may still join.
	Busy func() bool
	// Store makes blobs durable at the hub.
	Store func(context.Context, []storage.Blob) error
	// Go runs a function in a goroutine that the owner waits for when it stops.
	Go func(func())
}

// bundler joins the uploads of files that nobody waits for, so that small files reach the bucket with their
// neighbours, in few large objects. A bundle leaves when it is full, when no file has joined it for a while
// and none is being chunked, or when somebody waits for one of its files.
type bundler struct {
	ctx context.Context
	cfg shareConfig
	sem chan struct{} // one slot per bundle not yet stored

	mu   sync.Mutex // guards open and its contents
	open *bundle    // the one that files join, or nil
}

// bundle is the blobs of several files that are uploaded together.
type bundle struct {
	files []joined
	blobs int // of all files, like bytes
	bytes int
	since time.Time     // of the last file that joined
	leave chan struct{} // closed when nothing more goes in
	done  chan struct{} // closed after err is set
	err   error
}

// joined is the blobs of one file in a bundle. They are left out if ctx ends first, as when the file is removed.
type joined struct {
	ctx   context.Context
	blobs []storage.Blob
}

// newBundler returns a bundler that works until ctx ends.
func newBundler(ctx context.Context, cfg shareConfig) *bundler {
	return &bundler{ctx: ctx, cfg: cfg, sem: make(chan struct{}, cfg.Puts)}
}

// join adds the last blobs of a file to a bundle, which leaves at once if urgent reports true. It waits for a
// free slot, not for the upload.
func (g *bundler) join(ctx context.Context, blobs []storage.Blob, urgent func() bool) (*bundle, error) {
	size := 0
	for i := range blobs {
		size += len(blobs[i].Data)
	}
	for {
		g.mu.Lock()
		b := g.open
		if b != nil && (b.bytes+size > g.cfg.Bytes || b.blobs+len(blobs) > storage.MaxBatch) {
			g.closeLocked()
			b = nil
		}
		if b != nil {
			b.files = append(b.files, joined{ctx, blobs})
			b.blobs += len(blobs)
			b.bytes += size
			b.since = time.Now()
			if urgent() {
				g.closeLocked()
			}
			g.mu.Unlock()
			return b, nil
		}
		g.mu.Unlock()
		select {
		case g.sem <- struct{}{}:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
		g.mu.Lock()
		if g.open != nil { // another file was faster
			<-g.sem
		} else {
			g.open = &bundle{since: time.Now(), leave: make(chan struct{}), done: make(chan struct{})}
			b := g.open
			g.cfg.Go(func() { g.carry(b) })
		}
		g.mu.Unlock()
	}
}

// flush sends the open bundle now.
func (g *bundler) flush() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.closeLocked()
}

func (g *bundler) closeLocked() {
	if g.open != nil {
		close(g.open.leave)
		g.open = nil
	}
}

// carry waits until a bundle leaves, and stores it.
func (g *bundler) carry(b *bundle) {
	defer func() { <-g.sem }()
	defer close(b.done)
	began := time.Now()
	for waiting := true; waiting; {
		g.mu.Lock()
		quiet := time.Since(b.since)
		expectsNoFile := quiet >= g.cfg.Quiet && !g.cfg.Busy()
		isOverdue := time.Since(began) >= 20*g.cfg.Quiet
		if g.open == b && (expectsNoFile || isOverdue) {
			g.closeLocked()
		}
		g.mu.Unlock()
		t := time.NewTimer(max(g.cfg.Quiet-quiet, time.Millisecond))
		select {
		case <-b.leave:
			waiting = false
		case <-t.C:
		case <-g.ctx.Done():
			waiting = false
			g.flush()
		}
		t.Stop()
	}
	var wanted []storage.Blob
	for _, f := range b.files {
		if f.ctx.Err() == nil {
			wanted = append(wanted, f.blobs...)
		}
	}
	if len(wanted) > 0 {
		b.err = g.cfg.Store(g.ctx, wanted)
	}
}

// wait returns once the bundle is stored. ctx must be that of join.
func (b *bundle) wait(ctx context.Context) error {
	select {
	case <-b.done:
		return cmp.Or(ctx.Err(), b.err)
	case <-ctx.Done():
		return ctx.Err()
	}
}
