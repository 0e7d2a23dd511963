package local

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/spokefs/spokefs/internal/partial"
	"github.com/spokefs/spokefs/internal/throttle"
	"github.com/spokefs/spokefs/storage"
)

// Cloud describes how long a store takes for its requests. The zero value takes no time.
type Cloud struct {
	Latency  time.Duration
	Get, Put Limits
	// SlowEvery makes one request in so many ten times as slow.
	SlowEvery int
}

// Limits are those of one kind of request. 0 means no limit.
type Limits struct {
	BytesPerSecond float64 // of each request
	PerSecond      int     // requests beyond this rate get 503 SlowDown
}

// S3 has the latency and rates that AWS's own transfer client assumes, and S3's request rates for one prefix.
var S3 = Cloud{Latency: 30 * time.Millisecond, Get: Limits{90e6, 5500}, Put: Limits{45e6, 3500}, SlowEvery: 100}

// Slower returns c with the rate of each request divided by a factor.
func (c Cloud) Slower(factor float64) Cloud {
	c.Get.BytesPerSecond /= factor
	c.Put.BytesPerSecond /= factor
	return c
}

// Requests counts the requests of one kind.
type Requests struct {
	Count, Refused int
	Bytes          int64
	Peak           int // the most at once
}

// requestLog makes requests of one kind take their time, and counts them.
type requestLog struct {
	mu sync.Mutex // guards the fields below
	Requests
	running  int
	second   time.Time
	inSecond int
}

var errSlowDown = fmt.Errorf("503 SlowDown: %w", storage.ErrUnavailable)

// cloudRequest is a request that is under way.
type cloudRequest struct {
	log     *requestLog
	latency time.Duration
	rate    float64 // bytes per second, or 0
	refused bool
	due     time.Time // of the bytes that it has moved
}

// begin counts a request, which must be ended.
func (l *requestLog) begin(c Cloud, limits Limits) *cloudRequest {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.running++
	l.Count++
	l.Peak = max(l.Peak, l.running)
	if time.Since(l.second) >= time.Second {
		l.second, l.inSecond = time.Now(), 0
	}
	l.inSecond++
	r := &cloudRequest{log: l, latency: c.Latency, rate: limits.BytesPerSecond}
	switch {
	case limits.PerSecond > 0 && l.inSecond > limits.PerSecond:
		l.Refused++
		r.refused = true
	case c.SlowEvery > 0 && l.Count%c.SlowEvery == c.SlowEvery/2:
		r.latency, r.rate = 10*r.latency, r.rate/10
	}
	return r
}

// awaitAnswer takes the latency. It returns errSlowDown if the store refuses the request.
func (r *cloudRequest) awaitAnswer(ctx context.Context) error {
	if err := sleep(ctx, r.latency); err != nil {
		return err
	}
	if r.refused {
		throttle.Refused(ctx)
		return errSlowDown
	}
	r.due = time.Now()
	return nil
}

// socketBuffer is for how long a request goes on at its rate while its other end pauses.
const socketBuffer = 10 * time.Millisecond

// move takes the time of the request's next bytes.
func (r *cloudRequest) move(ctx context.Context, bytes int) error {
	r.log.mu.Lock()
	r.log.Bytes += int64(bytes)
	r.log.mu.Unlock()
	if r.rate == 0 {
		return nil
	}
	if earliest := time.Now().Add(-socketBuffer); r.due.Before(earliest) {
		r.due = earliest
	}
	r.due = r.due.Add(time.Duration(float64(bytes) / r.rate * float64(time.Second)))
	return sleep(ctx, time.Until(r.due))
}

func (r *cloudRequest) end() {
	r.log.mu.Lock()
	defer r.log.mu.Unlock()
	r.log.running--
}

// wait takes as long as a whole request of size bytes.
func (l *requestLog) wait(ctx context.Context, c Cloud, limits Limits, size int) error {
	r := l.begin(c, limits)
	defer r.end()
	if err := r.awaitAnswer(ctx); err != nil {
		return err
	}
	return r.move(ctx, size)
}

// get takes as long as a GET into p, and reports its progress. read fills a part of p, which begins at from.
func (l *requestLog) get(ctx context.Context, c Cloud, p []byte, read func(from int, part []byte) error) error {
	progress := partial.Of(ctx, p)
	step := len(p)
	if progress != nil && c.Get.BytesPerSecond > 0 {
		step = partial.Step
	}
	r := l.begin(c, c.Get)
	defer r.end()
	err := r.awaitAnswer(ctx)
	for from := progress.Filled(); err == nil; from += step {
		end := min(from+step, len(p))
		if err := r.move(ctx, end-from); err != nil {
			return err
		}
		if err := read(from, p[from:end]); err != nil || end == len(p) {
			return err
		}
		progress.Advance(end)
	}
	return err
}

func sleep(ctx context.Context, d time.Duration) error {
	if d <= 0 {
		return nil
	}
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (l *requestLog) take() Requests {
	l.mu.Lock()
	defer l.mu.Unlock()
	counted := l.Requests
	l.Requests = Requests{}
	return counted
}

// TakeRequests returns the requests since the last call, including those of imports.
func (b *Bucket) TakeRequests() (gets, puts Requests) { return b.gets.take(), b.puts.take() }

// cloudSource is a bucket to import from, whose reads take as long as those of the hub's own.
type cloudSource struct {
	storage.Source
	like *Bucket
}

// Get implements storage.Source.
func (s cloudSource) Get(ctx context.Context, key, etag string, off int64, p []byte) error {
	return s.like.gets.get(ctx, s.like.Cloud, p, func(from int, part []byte) error {
		return s.Source.Get(ctx, key, etag, off+int64(from), part)
	})
}

// ImportFrom replaces Hub.Source with a source that is as slow as Hub.Bucket. It must be called before the first import.
func (h *Hub) ImportFrom(source storage.Source) { h.source = cloudSource{source, &h.Bucket} }
