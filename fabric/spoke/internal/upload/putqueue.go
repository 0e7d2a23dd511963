package upload

import (
	"context"
	"sync"

	"github.com/spokefs/spokefs/storage"
)

// The link runs only smallPuts Puts of up to maxSmallPut bytes at once.
const (
	smallPuts   = 8
	maxSmallPut = 1 << 20
)

// putQueue runs a few small uploads that somebody waits for, and lets those that have to queue share the next Put.
// Each Put waits for the bucket, so without sharing, its latency would limit the files per second. Unlike a bundler, it
// never waits for more files. It is safe for concurrent use.
type putQueue struct {
	ctx context.Context
	cfg shareConfig // Quiet and Busy are unused

	mu      sync.Mutex   // guards the fields below
	running int          // slots that are taken, each by one Put
	waiting []*queuedPut // empty unless running is cfg.Puts
}

type queuedPut struct {
	joined
	bytes  int
	stored chan bool // gets the outcome of the shared Put
}

// newPutQueue returns a putQueue that works until ctx ends.
func newPutQueue(ctx context.Context, cfg shareConfig) *putQueue {
	return &putQueue{ctx: ctx, cfg: cfg}
}

// put stores the last blobs of a file. It calls alone for that if there is no queue, and also if the shared Put has failed,
// because the error may be another file's.
func (q *putQueue) put(ctx context.Context, blobs []storage.Blob, alone func() error) error {
	p := q.enqueue(ctx, blobs)
	if p == nil {
		defer q.startNext()
		return alone()
	}
	select {
	case stored := <-p.stored:
		if stored {
			return nil
		}
		return alone()
	case <-ctx.Done():
		return ctx.Err()
	}
}

// enqueue returns nil if a slot was free, which the caller then has.
func (q *putQueue) enqueue(ctx context.Context, blobs []storage.Blob) *queuedPut {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.running < q.cfg.Puts {
		q.running++
		return nil
	}
	p := &queuedPut{joined: joined{ctx, blobs}, stored: make(chan bool, 1)}
	for i := range blobs {
		p.bytes += len(blobs[i].Data)
	}
	q.waiting = append(q.waiting, p)
	return p
}

// startNext passes a slot on to the oldest uploads that wait, or frees it.
func (q *putQueue) startNext() {
	files, blobs := q.dequeue()
	if len(files) == 0 {
		return
	}
	q.cfg.Go(func() {
		defer q.startNext()
		err := q.cfg.Store(q.ctx, blobs)
		for _, p := range files {
			p.stored <- err == nil
		}
	})
}

// dequeue returns the uploads that fit into one Put, and their blobs. If none waits, it frees the caller's slot.
func (q *putQueue) dequeue() (files []*queuedPut, blobs []storage.Blob) {
	q.mu.Lock()
	defer q.mu.Unlock()
	bytes := 0
	for len(q.waiting) > 0 {
		p := q.waiting[0]
		if len(files) > 0 && (bytes+p.bytes > q.cfg.Bytes || len(blobs)+len(p.blobs) > storage.MaxBatch) {
			break
		}
		q.waiting[0], q.waiting = nil, q.waiting[1:]
		if p.ctx.Err() == nil {
			files, blobs, bytes = append(files, p), append(blobs, p.blobs...), bytes+p.bytes
		}
	}
	if len(files) == 0 {
		q.running--
	}
	return files, blobs
}
