// Package engine runs the prefetch cache of one namespace at one node. Readers put their accesses into a bounded
// buffer and never wait for a model. One goroutine shows the accesses to the planner, and carries out its
// decisions against a Source.
package engine

import (
	"context"
	"log/slog"
	"os"
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/prefetch/internal/planner"
	"github.com/spokefs/spokefs/prefetch/internal/walk"
)

type (
	// Config holds the limits of an Engine.
	Config = planner.Config
	// Range is part of a file.
	Range = planner.Range
	// Result is what became of a fetch.
	Result = planner.Result
	// Retention is what the cache should do with a range.
	Retention = planner.Retention
	// Entry is a regular file or a subdirectory.
	Entry = walk.Entry
)

// The retentions. Each range that was fetched or got Hold later gets exactly one Unhold or Release.
const (
	Hold    = planner.Hold
	Rehold  = planner.Rehold
	Unhold  = planner.Unhold
	Release = planner.Release
)

// Source is the namespace and the cache that an Engine works on. Calls may overlap.
type Source interface {
	// Fetch brings ranges into the cache and holds them there, as Hold does, even if it fails.
	Fetch(ctx context.Context, urgent bool, ranges []Range) (Result, error)
	// Retain changes how a range is kept. It must not wait for the network.
	Retain(Range, Retention)
	// List calls yield for the entries of a directory until it returns false.
	List(ctx context.Context, dir fabric.Ino, yield func(Entry) bool) error
	// ReadAt fills p from the published content of a file, without counting as an access.
	ReadAt(ctx context.Context, ino fabric.Ino, p []byte, off int64) (int, error)
	// Space returns the bytes that the engine may hold, given what it holds now.
	Space(held int64) int64
	// Prepare fetches what is needed to find the bytes of ranges, without those bytes, and holds nothing.
	Prepare(ctx context.Context, ranges []Range) error
	// Cached reports whether a range can be read without a fetch.
	Cached(Range) bool
	planner.Transit
	planner.Limited
	planner.Slicer
}

// Deps are the dependencies of an Engine.
type Deps struct {
	Source Source
	// Arrived, if set, returns the bytes that all fetches have brought so far, and how many have crossed the link for them.
	Arrived func() (brought, crossed int64)
	// SpareRoom, if set, is planner.Sparing.SpareRoom.
	SpareRoom func() int64
	// Store keeps what was learned over a restart; nil keeps nothing.
	Store Store
	// Namespace and History identify the namespace, so that the state of another is not used.
	Namespace, History uint64
	Now                func() fabric.Instant
	Slog               *slog.Logger
}

const (
	// maxPending is the most accesses that wait for the models; more are counted and dropped.
	maxPending = 1 << 14
	// gatherFor is how long accesses that missed nothing may wait, so that a warm read wakes no goroutine.
	gatherFor = 2 * time.Millisecond
)

// Engine is a running prefetch cache. Calls may overlap.
type Engine struct {
	deps      Deps
	ctx       context.Context
	cancel    context.CancelFunc
	done      sync.WaitGroup
	wake      chan struct{} // holds a token if the loop has something new to do
	searching chan struct{} // holds a token while a search runs

	mu       sync.Mutex        // guards what follows; no other lock is taken under it
	accesses []prefetch.Access // that the loop has not taken yet
	calls    []func()          // to be run in the loop, after those accesses
	lost     int64             // accesses that were dropped at maxPending
	asleep   bool              // the loop will not look at accesses unless it is woken

	// Only the loop uses these.
	planner *planner.Planner
	taps    []*tap
	unsaved bool           // there is a Store, and the planner has seen accesses since the last save began
	saved   fabric.Instant // when that was, or when the engine started
	saving  chan struct{}  // holds a token while the state is being written
}

// Start loads what an earlier run learned and starts the engine.
func Start(cfg Config, deps Deps) *Engine {
	e := &Engine{
		deps: deps, wake: make(chan struct{}, 1), searching: make(chan struct{}, 1), saving: make(chan struct{}, 1), saved: deps.Now(),
	}
	e.ctx, e.cancel = context.WithCancel(context.Background())
	e.planner = planner.New(cfg, effects{e})
	e.planner.SetFileLimit(fileLimit())
	e.planner.SetPageSize(int64(os.Getpagesize()))
	e.accesses = make([]prefetch.Access, 0, 256)
	e.load()
	e.done.Go(e.loop)
	return e
}

// Close stops the engine and saves what it has learned.
func (e *Engine) Close() {
	if e.ctx.Err() != nil {
		return
	}
	e.cancel()
	e.done.Wait()
	if e.unsaved {
		e.save(e.planner.State())
	}
}

// Observe records an access. It does not block and keeps no reference to a.
func (e *Engine) Observe(a *prefetch.Access) {
	now := e.deps.Now()
	e.mu.Lock()
	if len(e.accesses) < maxPending {
		e.accesses = append(e.accesses, *a)
		added := &e.accesses[len(e.accesses)-1]
		added.At, added.Name = now, nil
	} else {
		e.lost++
	}
	wake := e.asleep || a.Hit != prefetch.Resident
	e.asleep = false
	e.mu.Unlock()
	if wake {
		e.signal()
	}
}

func (e *Engine) signal() {
	select {
	case e.wake <- struct{}{}:
	default:
	}
}

// post runs f in the loop.
func (e *Engine) post(f func()) {
	e.mu.Lock()
	e.calls = append(e.calls, f)
	e.mu.Unlock()
	e.signal()
}

// call runs f in the loop, after the accesses recorded so far, and waits for its result.
func call[T any](ctx context.Context, e *Engine, f func() T) (result T, err error) {
	done := make(chan T, 1)
	e.post(func() { done <- f() })
	select {
	case result = <-done:
		return result, nil
	case <-ctx.Done():
		return result, ctx.Err()
	case <-e.ctx.Done():
		return result, fabric.Unavailable
	}
}

func (e *Engine) loop() {
	accesses := make([]prefetch.Access, 0, 256)
	var calls []func()
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for {
		e.mu.Lock()
		accesses, e.accesses = e.accesses, accesses[:0]
		calls, e.calls = e.calls, calls[:0]
		e.asleep = len(accesses) == 0
		e.mu.Unlock()
		for i := range accesses {
			e.planner.Observe(&accesses[i])
			for _, t := range e.taps {
				t.offer(&accesses[i])
			}
		}
		for _, f := range calls {
			f()
		}
		clear(calls)
		now := e.deps.Now()
		e.planner.Step(now)
		e.unsaved = e.unsaved || len(accesses) > 0 && e.deps.Store != nil
		e.saveIfDue(now)
		switch {
		case len(accesses) > 0 || e.planner.Paced():
			timer.Reset(gatherFor)
		case e.planner.Busy() || e.unsaved:
			timer.Reset(5 * planner.Tick)
		default:
			timer.Stop()
		}
		select {
		case <-e.wake:
		case <-timer.C:
		case <-e.ctx.Done():
			return
		}
	}
}

// Submit takes a plan. An error with the code Invalid means that it was refused and nothing has changed.
func (e *Engine) Submit(ctx context.Context, plan prefetch.Plan) error {
	refusal, err := call(ctx, e, func() error { return e.planner.Submit(e.deps.Now(), plan) })
	if refusal != nil {
		return &fabric.Error{Op: "submit plan", Code: fabric.Invalid, Err: refusal}
	}
	return err
}

// Evicted takes files that were removed from the cache. The caller must not change the slice afterwards.
func (e *Engine) Evicted(files []fabric.Ino) { e.post(func() { e.planner.Evicted(files) }) }

// Report returns the figures of each job.
func (e *Engine) Report(ctx context.Context) (prefetch.Report, error) {
	r, err := call(ctx, e, func() prefetch.Report { return e.planner.Report(e.deps.Now()) })
	e.mu.Lock()
	defer e.mu.Unlock()
	r.Lost = e.lost
	return r, err
}

// Explain returns the Job and the Reasons of a file's explanation.
func (e *Engine) Explain(ctx context.Context, ino fabric.Ino) (prefetch.Explanation, error) {
	return call(ctx, e, func() (x prefetch.Explanation) {
		x.Job, x.Reasons = e.planner.Explain(ino)
		return x
	})
}
