package local

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/spokefs/spokefs/internal/base/throttle"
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

// wait takes as long as a request of size bytes.
func (l *requestLog) wait(ctx context.Context, c Cloud, limits Limits, size int) error {
	took, refused := l.begin(c, limits, size)
	defer l.end()
	if took > 0 {
		select {
		case <-time.After(took):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	if refused {
		throttle.Refused(ctx)
		return errSlowDown
	}
	return nil
}

func (l *requestLog) begin(c Cloud, limits Limits, size int) (took time.Duration, refused bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.running++
	l.Count++
	l.Peak = max(l.Peak, l.running)
	if time.Since(l.second) >= time.Second {
		l.second, l.inSecond = time.Now(), 0
	}
	l.inSecond++
	if limits.PerSecond > 0 && l.inSecond > limits.PerSecond {
		l.Refused++
		return c.Latency, true
	}
	l.Bytes += int64(size)
	took = c.Latency
	if limits.BytesPerSecond > 0 {
		took += time.Duration(float64(size) / limits.BytesPerSecond * float64(time.Second))
	}
	if c.SlowEvery > 0 && l.Count%c.SlowEvery == c.SlowEvery/2 {
		took *= 10
	}
	return took, false
}

func (l *requestLog) end() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.running--
}

func (l *requestLog) take() Requests {
	l.mu.Lock()
	defer l.mu.Unlock()
	counted := l.Requests
	l.Requests = Requests{}
	return counted
}

// TakeRequests returns the requests since the last call.
func (b *Bucket) TakeRequests() (gets, puts Requests) { return b.gets.take(), b.puts.take() }
