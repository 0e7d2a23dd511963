package engine

import (
	"context"
	"io"
	"math"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/internal/stack"
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/prefetch/internal/detect"
	"github.com/spokefs/spokefs/prefetch/internal/format"
	"github.com/spokefs/spokefs/prefetch/internal/planner"
	"github.com/spokefs/spokefs/prefetch/internal/walk"
)

// Nobody waits for the engine's requests, so they are given up rather than held until the hub is back.
const (
	requestTimeout = 30 * time.Second
	surveyTimeout  = 15 * time.Minute
)

// effects implements planner.Effects. The planner bounds how many of each kind are in progress.
type effects struct{ *Engine }

// start runs work in a goroutine, and then the function that it returns in the loop.
func (e effects) start(timeout time.Duration, work func(ctx context.Context) func()) {
	e.done.Go(func() {
		stack.Grow()
		ctx, cancel := context.WithTimeout(e.ctx, timeout)
		defer cancel()
		e.post(work(ctx))
	})
}

func (e effects) Fetch(b *planner.Batch) {
	e.start(requestTimeout, func(ctx context.Context) func() {
		saved := e.measureSaving()
		res, err := e.deps.Source.Fetch(ctx, b.Urgent, b.Ranges)
		res.Saved = saved()
		if err != nil {
			e.deps.Slog.Debug("prefetch failed", "ranges", len(b.Ranges), "err", err)
			res = Result{}
			select { // keeps the window closed for a moment, so that a dead link is not asked in a tight loop
			case <-time.After(time.Second):
			case <-ctx.Done():
			}
		}
		return func() { e.planner.Done(e.deps.Now(), b, res) }
	})
}

// measureSaving returns a function that tells what share of the bytes that have arrived since was kept off the link.
func (e effects) measureSaving() func() float64 {
	if e.deps.Arrived == nil {
		return func() float64 { return 0 }
	}
	broughtBefore, crossedBefore := e.deps.Arrived()
	return func() float64 {
		brought, crossed := e.deps.Arrived()
		brought, crossed = brought-broughtBefore, crossed-crossedBefore
		return float64(max(brought-crossed, 0)) / float64(max(brought, 1))
	}
}

func (e effects) Prepare(ranges []Range) {
	e.start(requestTimeout, func(ctx context.Context) func() {
		if err := e.deps.Source.Prepare(ctx, ranges); err != nil {
			e.deps.Slog.Debug("fetching manifests ahead failed", "ranges", len(ranges), "err", err)
		}
		return func() {}
	})
}

func (e effects) Retain(r Range, how Retention) { e.deps.Source.Retain(r, how) }

func (e effects) Cached(r Range) bool { return e.deps.Source.Cached(r) }

func (e effects) Space(held int64) int64 { return e.deps.Source.Space(held) }

func (e effects) TransitRoom() (bytes int64, peers bool) { return e.deps.Source.TransitRoom() }

func (e effects) DownloadLimits() (rate, bytes int64) { return e.deps.Source.DownloadLimits() }

func (e effects) SpareRoom() int64 {
	if e.deps.SpareRoom == nil {
		return math.MaxInt64
	}
	return e.deps.SpareRoom()
}

func (e effects) SliceLimits() (site, memory int64) { return e.deps.Source.SliceLimits() }

func (e effects) List(dir fabric.Ino) {
	e.start(requestTimeout, func(ctx context.Context) func() {
		var entries []Entry
		err := e.deps.Source.List(ctx, dir, func(entry Entry) bool {
			entries = append(entries, entry)
			return len(entries) <= walk.MaxEntries
		})
		return func() { e.planner.Listed(dir, entries, err == nil && len(entries) <= walk.MaxEntries) }
	})
}

func (e effects) Survey(c detect.Candidate) {
	e.start(surveyTimeout, func(ctx context.Context) func() {
		inventory, err := survey(ctx, e.deps.Source, c)
		if err != nil {
			e.deps.Slog.Debug("listing a data set failed", "dir", c.Root, "err", err)
		}
		return func() { e.planner.Surveyed(e.deps.Now(), c, inventory) }
	})
}

// Search runs one search at a time, so that looking for seeds takes at most one core.
func (e effects) Search(s *planner.Search) {
	e.done.Go(func() {
		select {
		case e.searching <- struct{}{}:
			defer func() { <-e.searching }()
		case <-e.ctx.Done():
			return
		}
		for e.ctx.Err() == nil && !s.Step() {
		}
		e.post(func() { e.planner.Searched(s) })
	})
}

func (e effects) Parse(ino fabric.Ino, kind prefetch.Kind, size int64) {
	e.start(requestTimeout, func(ctx context.Context) func() {
		file := fileReader{ctx, e.deps.Source, ino}
		if !format.Indexed(kind) {
			kind = format.Recognise(file, size)
		}
		members, err := format.Parse(kind, file, size)
		if err != nil {
			e.deps.Slog.Debug("a container's index cannot be read", "ino", ino, "err", err)
		}
		return func() { e.planner.Parsed(ino, kind, members) }
	})
}

// fileReader is an io.ReaderAt of one file.
type fileReader struct {
	ctx    context.Context
	source Source
	ino    fabric.Ino
}

func (r fileReader) ReadAt(p []byte, off int64) (int, error) {
	n, err := r.source.ReadAt(r.ctx, r.ino, p, off)
	if err == nil && n < len(p) {
		err = io.EOF
	}
	return n, err
}
