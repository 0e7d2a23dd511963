package pack

import (
	"context"

	"github.com/spokefs/spokefs/internal/bufpool"
	"github.com/spokefs/spokefs/internal/partial"
	"github.com/spokefs/spokefs/internal/throttle"
	"github.com/spokefs/spokefs/storage"
)

// This file makes a Store's requests to the bucket. It backs off while the store throttles, and otherwise hedges.

// getObject fills dst from a pack.
func (s *Store) getObject(ctx context.Context, c storage.Class, key string, off int64, dst []byte) error {
	return s.getGate.Do(ctx, int(c), func(ctx context.Context) error {
		if c == storage.Scrub || s.getGate.Limited() {
			return s.deps.Bucket.Get(ctx, key, off, dst)
		}
		return s.getHedged(ctx, key, off, dst)
	})
}

// getHedged is getObject with a hedge, which asks only for the bytes that have not arrived.
func (s *Store) getHedged(ctx context.Context, key string, off int64, dst []byte) error {
	share, progress := s.reading[storage.Demand], partial.Of(ctx, dst)
	var rest *[]byte // for the end of dst
	first := func(ctx context.Context) error { return s.deps.Bucket.Get(ctx, key, off, dst) }
	second := func(ctx context.Context) bool {
		from := progress.Filled()
		if !share.TryTake(int64(len(dst) - from)) {
			return false
		}
		rest = bufpool.Get(len(dst) - from)
		return s.deps.Bucket.Get(ctx, key, off+int64(from), *rest) == nil
	}
	secondWon, err := s.gets.Do(ctx, len(dst), progress, first, second)
	if secondWon {
		missing := dst[progress.Filled():]
		copy(missing, (*rest)[len(*rest)-len(missing):])
	}
	if rest != nil {
		share.Give(int64(len(*rest)))
		bufpool.Put(rest)
	}
	return err
}

// putObject stores a pack. A bucket accepts the same bytes under the same key twice.
func (s *Store) putObject(ctx context.Context, key string, body []byte) error {
	put := func(ctx context.Context) error { return s.deps.Bucket.Put(ctx, key, body) }
	return s.putGate.Do(ctx, 0, func(ctx context.Context) error {
		if s.putGate.Limited() {
			return put(ctx)
		}
		// R2 answers a second write of one key with "slow down".
		again := func(ctx context.Context) bool { return put(throttle.Unreported(ctx)) == nil }
		_, err := s.puts.Do(ctx, len(body), nil, put, again)
		return err
	})
}
