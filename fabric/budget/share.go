package budget

import (
	"context"
	"time"

	"golang.org/x/sync/semaphore"
)

// Patience is how long work waits for a share whose holders may be stuck, as behind a dead link. It then goes on in
// small steps or is skipped, so that no namespace or client can stop another.
const Patience = time.Second

// Share hands out bytes in the order of the requests. A nil Share has no limit.
type Share struct {
	size  int64
	free  *semaphore.Weighted
	whole *Share // nil unless this is a part
}

// NewShare returns a Share of so many bytes.
func NewShare(size int64) *Share { return &Share{size: size, free: semaphore.NewWeighted(size)} }

// Part returns a Share that takes its bytes from s, and at most size of them. Those who wait for the part do not hold up
// other users of s.
func (s *Share) Part(size int64) *Share {
	part := NewShare(s.Fit(size))
	part.whole = s
	return part
}

// Fit returns n, or the size of the whole share if that is less.
func (s *Share) Fit(n int64) int64 {
	if s == nil {
		return n
	}
	return min(n, s.size)
}

// TryTake takes n bytes if they are free and nobody waits.
func (s *Share) TryTake(n int64) bool {
	if s == nil || n == 0 {
		return true
	}
	if !s.free.TryAcquire(n) {
		return false
	}
	if !s.whole.TryTake(n) {
		s.free.Release(n)
		return false
	}
	return true
}

// Take waits for n bytes until ctx ends. The caller must hold none of the share, or two callers could wait for each other.
func (s *Share) Take(ctx context.Context, n int64) error {
	if s.TryTake(n) {
		return nil
	}
	if err := s.free.Acquire(ctx, n); err != nil {
		return err
	}
	err := s.whole.Take(ctx, n)
	if err != nil {
		s.free.Release(n)
	}
	return err
}

// TakeSoon is Take, but gives up after Patience. It reports whether it has taken the bytes.
func (s *Share) TakeSoon(ctx context.Context, n int64) bool {
	if s.TryTake(n) {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, Patience)
	defer cancel()
	return s.Take(ctx, n) == nil
}

// Give returns n bytes.
func (s *Share) Give(n int64) {
	if s != nil && n > 0 {
		s.whole.Give(n)
		s.free.Release(n)
	}
}
