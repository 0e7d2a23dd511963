package pack

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/spokefs/spokefs/storage"
)

// errGone is an indexed blob whose pack the bucket does not have.
var errGone = fmt.Errorf("its pack is gone: %w", storage.ErrCorrupt)

// read gives a run's bytes, from memory or the bucket. It reads on to the pack's end, and keeps that,
// where the rest is likely to be wanted next.
func (s *Store) read(ctx context.Context, c storage.Class, r run) ([]byte, error) {
	first, off, end := r[0], int64(r[0].Off), int64(0)
	for _, p := range r {
		end = max(end, int64(p.Off)+int64(p.Len))
	}
	data := s.cache.get(first.Key, off, end)
	switch {
	case data != nil || end > first.Size:
	case first.Kind == storage.Node && first.Size-off <= maxTail:
		data = s.readOn(ctx, &s.tails, first.Location, off, end)
	case s.worth(c, first, end):
		data = s.readOn(ctx, &s.cache, first.Location, 0, end)
	}
	if data != nil {
		return data, nil
	}
	return s.ranged(ctx, first.Key, off, end)
}

// ranged is one GET.
func (s *Store) ranged(ctx context.Context, key string, off, end int64) ([]byte, error) {
	data := make([]byte, end-off)
	err := s.deps.Bucket.Get(ctx, key, off, data)
	if errors.Is(err, storage.ErrNotExist) {
		err = fmt.Errorf("%w: %v", errGone, err)
	}
	return data, ofBucket(err)
}

// ofBucket gives an error of the bucket the kind that it has for clients. That the hub's credentials or
// settings are refused is not about them or their data: they wait until an operator has mended it.
func ofBucket(err error) error {
	if errors.Is(err, storage.ErrDenied) || errors.Is(err, storage.ErrInvalid) {
		return fmt.Errorf("%w: %v", storage.ErrUnavailable, err)
	}
	return err
}

const (
	maxTail  = 2 << 20 // bytes after a node that come with it: more than all nodes and the index of a pack
	maxSeen  = 1024    // packs that are remembered as read from
	maxAhead = 4       // packs read on at once for one cache, which bounds the memory
	// inOrder is after how many small reads, each beginning near where the last one ended, a pack is
	// read whole: somebody goes through the files of a directory.
	inOrder = 4
)

// history is how packs were read lately.
type history struct {
	mu   sync.Mutex // guards seen
	seen map[string]reads
}

type reads struct {
	large  bool  // something larger was read
	end    int64 // of the last read
	streak int   // reads in order
}

// worth says whether all of a pack should be read: much of it is wanted, or a reader that goes through
// a large file comes to its beginning or comes again, or small files are read one after the other.
func (s *Store) worth(c storage.Class, first place, end int64) bool {
	if first.Size > int64(2*s.cfg.Target) {
		return false
	}
	h := &s.history
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.seen == nil || len(h.seen) >= maxSeen {
		h.seen = map[string]reads{}
	}
	want, before := int(end-int64(first.Off)), h.seen[first.Key]
	large := want >= s.cfg.Whole/8
	now := reads{large: before.large || large, end: end}
	if gap := int64(first.Off) - before.end; gap >= 0 && gap <= int64(s.cfg.Gap) {
		now.streak = before.streak + 1
	}
	h.seen[first.Key] = now
	return want >= s.cfg.Whole || large && before.large || now.streak >= inOrder ||
		first.Off == headLen && (large || c == storage.ReadAhead) || s.cache.coming(first.Key)
}

// readOn reads a pack into a cache, all from an offset on, once for all who want it, and gives what is
// between l and end. Nil: it failed, or too many are under way; the caller reads what it needs, and has
// its own error.
func (s *Store) readOn(ctx context.Context, c *cache, l Location, from, end int64) []byte {
	off := int64(l.Off)
	if data := c.get(l.Key, off, end); data != nil {
		return data
	}
	done, ours := c.claim(l.Key)
	if done == nil {
		return nil
	}
	if !ours {
		select {
		case <-done:
		case <-ctx.Done():
		}
		return c.get(l.Key, off, end)
	}
	defer c.release(l.Key)
	if data := c.get(l.Key, off, end); data != nil { // it came just before the claim
		return data
	}
	body, err := s.ranged(ctx, l.Key, from, l.Size)
	if err != nil {
		return nil
	}
	c.add(l.Key, from, body)
	return body[off-from : end-from]
}
