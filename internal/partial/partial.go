// Package partial lets the caller of a read use the start of its buffer while the rest is still arriving. The progress travels
// in a context, through the layers that wrap a store. A bucket that ignores it fills the buffer as a whole.
package partial

import (
	"context"
	"io"
	"sync/atomic"
)

// Step is how many bytes arrive between two reports of ReadFull.
const Step = 512 << 10

// Progress tells how much of one buffer is filled. Those bytes may be in use, so nobody may write them again, not even when
// the read is repeated. A nil Progress stays at 0.
type Progress struct {
	buf    []byte
	report func(filled int)
	filled atomic.Int64
}

type progressKey struct{}

// Watch returns the context for a read into buf. The reading goroutine calls report whenever more of buf, but not all of it,
// is filled.
func Watch(ctx context.Context, buf []byte, report func(filled int)) context.Context {
	return context.WithValue(ctx, progressKey{}, &Progress{buf: buf, report: report})
}

// Of returns the Progress of buf, or nil if ctx watches no buffer or another one.
func Of(ctx context.Context, buf []byte) *Progress {
	p, _ := ctx.Value(progressKey{}).(*Progress)
	if p == nil || len(buf) == 0 {
		return nil
	}
	if isWatched := len(p.buf) == len(buf) && &p.buf[0] == &buf[0]; !isWatched {
		return nil
	}
	return p
}

// Filled returns how many bytes have been reported. That is less than the whole buffer, since only the read's result can
// tell that it has succeeded.
func (p *Progress) Filled() int {
	if p == nil {
		return 0
	}
	return int(p.filled.Load())
}

// Advance reports that the first bytes of the buffer are final. Calls must not overlap.
func (p *Progress) Advance(filled int) {
	if p == nil || filled <= p.Filled() || filled >= len(p.buf) {
		return
	}
	p.filled.Store(int64(filled))
	p.report(filled)
}

// ReadFull fills buf from r, and reports the progress if ctx watches buf. It skips the bytes that an earlier attempt has
// reported.
func ReadFull(ctx context.Context, r io.Reader, buf []byte) error {
	p := Of(ctx, buf)
	if p == nil {
		_, err := io.ReadFull(r, buf)
		return err
	}
	filled := p.Filled()
	_, err := io.CopyN(io.Discard, r, int64(filled))
	for err == nil && filled < len(buf) {
		next := min(filled+Step, len(buf))
		if _, err = io.ReadFull(r, buf[filled:next]); err == nil {
			filled = next
			p.Advance(filled)
		}
	}
	if err == io.EOF && filled > 0 {
		return io.ErrUnexpectedEOF
	}
	return err
}
