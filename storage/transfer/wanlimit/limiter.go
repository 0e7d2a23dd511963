// Package wanlimit keeps a spoke node's traffic with its hub within a rate in each direction and a daily budget.
//
// Every byte on the sockets is charged, but sockets are never slowed down. Instead, transfers wait before they begin.
// So lease renewals, recalls and keepalives, which never wait, do not queue behind throttled data either.
package wanlimit

import (
	"cmp"
	"context"
	"math"
	"sync/atomic"
	"time"
)

// Limits are the limits of one node. Zero means no limit.
type Limits struct {
	Download, Upload int64 // bytes per second
	DailyEgress      int64 // bytes from the hub per UTC day
}

// Limiter enforces Limits. It is safe for concurrent use.
type Limiter struct {
	down, up pacer
	prepaid  atomic.Int64 // bytes that AwaitUpload has charged and that are not yet on a socket
	budget   budget
	tenants  atomic.Pointer[tenants] // nil unless the link is divided
}

// New returns a Limiter that continues from what an earlier process had used. now is the clock of the budget's days.
func New(limits Limits, used Usage, now func() time.Time) *Limiter {
	l := &Limiter{budget: budget{now: now, usage: used}}
	l.down.init()
	l.up.init()
	l.Set(limits)
	return l
}

// Set changes the limits, also for transfers that are waiting.
func (l *Limiter) Set(limits Limits) {
	l.down.setRate(limits.Download)
	l.up.setRate(limits.Upload)
	l.budget.setLimit(limits.DailyEgress)
}

// Received charges bytes that were read from a socket.
func (l *Limiter) Received(n int) {
	l.down.charge(int64(n))
	l.budget.charge(int64(n))
}

// Sent charges bytes that were written to a socket.
func (l *Limiter) Sent(n int) {
	if l.up.rate.Load() == 0 {
		return
	}
	for {
		paid := l.prepaid.Load()
		if covered := min(paid, int64(n)); l.prepaid.CompareAndSwap(paid, paid-covered) {
			l.up.charge(int64(n) - covered)
			return
		}
	}
}

// AwaitUpload waits until a blob of n bytes may be sent. It charges them at once, because they reach the socket only
// later, and all other uploads would pass meanwhile.
func (l *Limiter) AwaitUpload(ctx context.Context, namespace string, n int) error {
	_, err := l.up.admit(ctx, l.sharesOf(namespace).up, background, int64(n))
	if err == nil && l.up.rate.Load() > 0 {
		l.prepaid.Add(int64(n))
	}
	return err
}

// maxMetadataWait bounds the wait of a metadata call. Other sites may be waiting for it, behind a recall.
const maxMetadataWait = time.Second

// AwaitQuery delays a call that brings metadata, and small files with it, while the link is far over its rate.
func (l *Limiter) AwaitQuery(ctx context.Context, namespace string) {
	awaitMetadata(ctx, &l.down, l.sharesOf(namespace).down)
}

// AwaitCommand is AwaitQuery for a call that sends them.
func (l *Limiter) AwaitCommand(ctx context.Context, namespace string) {
	awaitMetadata(ctx, &l.up, l.sharesOf(namespace).up)
}

func awaitMetadata(ctx context.Context, p *pacer, s *share) {
	if p.rate.Load() == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, maxMetadataWait)
	defer cancel()
	_, _ = p.admit(ctx, s, metadata, 0) // the call goes ahead in any case, and notices if its own context has ended
}

// Status is a snapshot of a Limiter.
type Status struct {
	Limits
	Usage
	Stage                        Stage
	DownloadWaited, UploadWaited time.Duration // by all transfers together
}

// Status returns the limits and how much of them is used.
func (l *Limiter) Status() Status {
	limit, usage := l.budget.snapshot()
	return Status{
		Limits: Limits{Download: l.down.rate.Load(), Upload: l.up.rate.Load(), DailyEgress: limit},
		Usage:  usage, Stage: stageAt(usage.Bytes, limit),
		DownloadWaited: time.Duration(l.down.waited.Load()), UploadWaited: time.Duration(l.up.waited.Load()),
	}
}

// DownloadLimits returns how many bytes may come from the hub each second, and in the rest of the day. No limit is math.MaxInt64.
func (l *Limiter) DownloadLimits() (rate, bytes int64) {
	limit, usage := l.budget.snapshot()
	return cmp.Or(l.down.rate.Load(), math.MaxInt64), max(0, cmp.Or(limit, math.MaxInt64)-usage.Bytes)
}

// MayPrefetch returns ErrPrefetchStopped if the budget allows no more prefetch today.
func (l *Limiter) MayPrefetch() error {
	if limit, usage := l.budget.snapshot(); stageAt(usage.Bytes, limit) != Open {
		return ErrPrefetchStopped
	}
	return nil
}
