// Package stall ends requests that make no progress, and lets slow ones take as long as they need.
package stall

import (
	"context"
	"errors"
	"io"
	"net/http"
	"sync"
	"time"
)

// Err is the cause with which a Watchdog ends its context.
var Err = errors.New("the request stalled")

// maxGrace bounds how much a request's past adds to its limit.
const maxGrace = 2 * time.Minute

// Watchdog ends a context after a time without progress. It is safe for concurrent use.
type Watchdog struct {
	cancel context.CancelCauseFunc

	mu    sync.Mutex
	timer *time.Timer
	limit time.Duration // 0 while it is not watching
	began time.Time
}

type contextKey struct{}

// Watch returns a context, and its running Watchdog. The caller must call Close.
func Watch(ctx context.Context, limit time.Duration) (context.Context, *Watchdog) {
	ctx, cancel := context.WithCancelCause(ctx)
	w := &Watchdog{cancel: cancel, limit: limit, began: time.Now(), timer: time.AfterFunc(limit, func() { cancel(Err) })}
	return context.WithValue(ctx, contextKey{}, w), w
}

// Restart begins to watch again with another limit. A limit of 0 pauses the Watchdog.
func (w *Watchdog) Restart(limit time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.limit = limit
	w.began = time.Now()
	w.timer.Stop()
	if limit > 0 {
		w.timer.Reset(limit)
	}
}

// Close ends the context.
func (w *Watchdog) Close() {
	w.Restart(0)
	w.cancel(nil)
}

// progress adds the request's age to the limit. The kernel buffers megabytes, so a slow upload is silent for long, above all
// between its last write and the answer.
func (w *Watchdog) progress() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.limit > 0 {
		w.timer.Reset(w.limit + min(time.Since(w.began), maxGrace))
	}
}

// Reporter returns the function by which work that has no body reports its progress, or nil if ctx has no Watchdog.
func Reporter(ctx context.Context) (progress func()) {
	if w, ok := ctx.Value(contextKey{}).(*Watchdog); ok {
		return w.progress
	}
	return nil
}

// Body makes each read of an HTTP body count as progress for the Watchdog of ctx, if it has one.
func Body(ctx context.Context, body io.ReadCloser) io.ReadCloser {
	w, ok := ctx.Value(contextKey{}).(*Watchdog)
	if !ok || body == nil || body == http.NoBody {
		return body
	}
	return watchedBody{body, w}
}

type watchedBody struct {
	io.ReadCloser
	w *Watchdog
}

func (b watchedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if n > 0 {
		b.w.progress()
	}
	return n, err
}

// Explain replaces the error of a request that a Watchdog has ended, which would look like the caller's cancellation.
func Explain(ctx context.Context, err error) error {
	if err != nil && err != io.EOF && context.Cause(ctx) == Err {
		return Err
	}
	return err
}
