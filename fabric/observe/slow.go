package observe

import (
	"path"
	"sync"
	"time"
)

// maxSlowLines is the most slow operations that are logged per second. When the hub comes back after an outage, every
// request that waited for it is slow.
const maxSlowLines = 10

// SetSlow sets the duration from which an operation is logged as slow; 0 logs none.
func (m *Meter) SetSlow(d time.Duration) { m.slowAfter.Store(int64(d)) }

func (c Call) logSlow(took time.Duration, r Result) {
	m := c.op.meter
	skipped, ok := m.slowLog.allow(time.Now())
	if !ok {
		return
	}
	args := []any{"protocol", c.op.protocol, "op", c.op.name, "took", took.Round(time.Microsecond).String(), "outcome", r.Outcome.String()}
	if r.Portal != "" {
		args = append(args, "portal", r.Portal)
	}
	if p := m.pathOf(r); p != "" {
		args = append(args, "path", p)
	}
	if r.Bytes > 0 {
		args = append(args, "bytes", r.Bytes)
	}
	if r.Err != nil {
		args = append(args, "err", r.Err)
	}
	if c.span != nil {
		args = append(args, "trace_id", c.span.SpanContext().TraceID().String())
	}
	if skipped > 0 {
		args = append(args, "not_logged", skipped)
	}
	m.cfg.Log.Warn("slow operation", args...)
}

// pathOf returns what a call was about, or "".
func (m *Meter) pathOf(r Result) string {
	if r.Ino == 0 || m.cfg.PathOf == nil {
		return r.Name
	}
	return path.Join(m.cfg.PathOf(r.Portal, r.Ino), r.Name)
}

// logLimiter allows maxSlowLines lines per second.
type logLimiter struct {
	mu      sync.Mutex // guards the fields below
	since   time.Time
	lines   int
	skipped int
}

// allow reports whether a line may be logged, and how many were refused since the last one.
func (l *logLimiter) allow(now time.Time) (skipped int, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if now.Sub(l.since) >= time.Second {
		l.since, l.lines = now, 0
	}
	if l.lines == maxSlowLines {
		l.skipped++
		return 0, false
	}
	l.lines++
	skipped, l.skipped = l.skipped, 0
	return skipped, true
}
