package accesslog

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/storage/disk"
)

const (
	// SpoolLimit is the default of Deps.SpoolLimit.
	SpoolLimit = 256 << 20
	// maxPending bounds the accesses that wait to be put into a batch.
	maxPending = 1 << 16
	tickEvery  = time.Second
	// retryAfter is the pause after a batch could not be sent, sendTime the limit of one attempt, and closeTime that of
	// all attempts at Close.
	retryAfter, sendTime, closeTime = 2 * time.Second, 5 * time.Minute, 3 * time.Second
)

// Deps are the dependencies of a Recorder.
type Deps struct {
	Dir disk.Dir // of the namespace
	// Send returns nil once the hub has stored a batch, and Invalid if it never will.
	Send       func(ctx context.Context, batch []byte) error
	Wall       func() time.Time
	Log        *slog.Logger
	SpoolLimit int64 // bytes of unsent batches
}

// Recorder records the accesses to one namespace at one node. It is safe for concurrent use.
type Recorder struct {
	deps  Deps
	spool *spool

	wake, sendable chan struct{}
	stop           context.CancelFunc
	done           sync.WaitGroup

	mu        sync.Mutex // guards the fields below
	on        bool
	pending   []event
	dropped   int64
	droppedAt time.Time

	// Only the collecting goroutine uses these, and Close after it.
	run   *builder // nil between runs
	spare []event
}

// Start returns a Recorder that is off, and sends what an earlier process has left. The caller must call Close.
func Start(deps Deps) (*Recorder, error) {
	if deps.SpoolLimit == 0 {
		deps.SpoolLimit = SpoolLimit
	}
	s, err := openSpool(deps.Dir, deps.SpoolLimit)
	if err != nil {
		return nil, err
	}
	ctx, stop := context.WithCancel(context.Background())
	r := &Recorder{deps: deps, spool: s, wake: make(chan struct{}, 1), sendable: make(chan struct{}, 1), stop: stop}
	r.done.Go(func() { r.collectLoop(ctx) })
	r.done.Go(func() { r.sendLoop(ctx) })
	return r, nil
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Set says whether the node serves an audited portal. While it does, the hub expects to hear from it.
func (r *Recorder) Set(on bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.on != on {
		r.on = on
		signal(r.wake)
	}
}

// Record records an access. It never waits for the disk or the hub. A gap has its reason in Refused.
func (r *Recorder) Record(a fabric.Access) {
	now := r.deps.Wall().Round(0) // readers compare wall times, so the builder must too
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.pending) >= maxPending {
		if r.dropped++; r.dropped == 1 {
			r.droppedAt = now
		}
		return
	}
	if r.pending = append(r.pending, event{a, now}); !r.on || len(r.pending) == maxPending/8 {
		signal(r.wake)
	}
}

func (r *Recorder) collectLoop(ctx context.Context) {
	for {
		var tick <-chan time.Time
		if r.run != nil {
			tick = time.After(tickEvery)
		}
		select {
		case <-tick:
		case <-r.wake:
		case <-ctx.Done():
			return
		}
		r.collect()
	}
}

// collect moves the pending accesses into batches, and begins or ends a run.
func (r *Recorder) collect() {
	r.mu.Lock()
	events, dropped, droppedAt, on := r.pending, r.dropped, r.droppedAt, r.on
	r.pending, r.dropped = r.spare[:0], 0
	r.mu.Unlock()
	r.spare = events
	if r.run == nil {
		if !on && len(events) == 0 {
			return
		}
		r.run = newBuilder(rand.Uint64(), r.keep)
	}
	for i := range events {
		r.run.add(&events[i])
	}
	clear(events)
	if dropped > 0 {
		r.run.lose(dropped, droppedAt, "accesses came faster than the node could record them")
	}
	if now := r.deps.Wall().Round(0); on {
		r.run.tick(now)
	} else {
		r.run.close(now, true)
		r.run = nil
	}
}

func (r *Recorder) keep(batch []byte, last bool) bool {
	kept := r.spool.push(batch, last)
	if !kept && r.run.lost == 0 {
		r.deps.Log.Warn("no room for the unsent access audit; accesses are counted but not recorded until the hub takes it")
	}
	signal(r.sendable)
	return kept
}

func (r *Recorder) sendLoop(ctx context.Context) {
	failing := false
	for {
		sendable, retry := r.sendable, (<-chan time.Time)(nil)
		err := r.sendAll(ctx)
		if err != nil {
			sendable, retry = nil, time.After(retryAfter)
		}
		if err != nil && !failing && ctx.Err() == nil {
			r.deps.Log.Warn("cannot send the access audit; it is kept and will be sent later", "err", err)
		}
		failing = err != nil
		select {
		case <-sendable:
		case <-retry:
		case <-ctx.Done():
			return
		}
	}
}

// sendAll sends batches in order until none is left. A damaged one is dropped: the hub then reports it as missing.
func (r *Recorder) sendAll(ctx context.Context) error {
	for {
		batch, ok, err := r.spool.first()
		if !ok {
			return nil
		}
		if err == nil {
			attempt, cancel := context.WithTimeout(ctx, sendTime)
			err = r.deps.Send(attempt, batch)
			if cancel(); err != nil && fabric.CodeOf(err) != fabric.Invalid {
				return err
			}
		}
		if err != nil {
			r.deps.Log.Error("dropping a damaged batch of the access audit", "err", err)
		}
		r.spool.pop()
	}
}

// Close ends the run, and briefly tries to send what is left. The rest stays on disk for the next process.
func (r *Recorder) Close(ctx context.Context) {
	r.stop()
	r.done.Wait()
	r.Set(false)
	r.collect()
	ctx, cancel := context.WithTimeout(ctx, closeTime)
	defer cancel()
	if err := r.sendAll(ctx); err != nil {
		r.deps.Log.Info("a part of the access audit is not sent yet", "err", err)
	}
}
