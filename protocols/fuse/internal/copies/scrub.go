package copies

import (
	"context"
	"errors"
	"io"
	"maps"
	"os"
	"slices"
	"syscall"
	"time"

	"github.com/zeebo/xxh3"

	"github.com/spokefs/spokefs/internal/retry"
)

// The kernel reads a copy without a check, so the copies are compared with their checksums in the background.
const (
	scrubPause = time.Hour // before each pass
	scrubRate  = 32 << 20  // bytes per second
)

// sumOfPages returns the checksum of bytes that begin at a page. It is a sum, so that pages can be filled in any order.
func sumOfPages(p []byte, off int64) (sum uint64) {
	for part := range slices.Chunk(p, page) {
		sum += xxh3.HashSeed(part, uint64(off))
		off += page
	}
	return sum
}

// Scrub checks the complete copies again and again, until ctx ends. A damaged one holds no version from then on, and
// damaged is called with its node.
func (s *Set) Scrub(ctx context.Context, damaged func(node uint64)) {
	for retry.Sleep(ctx, scrubPause) {
		s.mu.Lock()
		all := slices.Collect(maps.Values(s.byNode))
		s.mu.Unlock()
		for _, c := range all {
			if c.scrub(ctx) {
				damaged(c.node)
			}
		}
	}
}

// scrub reports whether it has found the copy damaged.
func (c *Copy) scrub(ctx context.Context) bool {
	s := c.set
	s.mu.Lock()
	before := c.content
	s.mu.Unlock()
	if !before.whole() {
		return false
	}
	sum, err := sumOfFile(ctx, c.place.Path())
	damaged := err == nil && sum != before.sum || errors.Is(err, syscall.EIO)
	s.mu.Lock()
	defer s.mu.Unlock()
	if !damaged || c.content != before || s.byNode[c.node] != c {
		return false
	}
	c.void = true
	return true
}

func sumOfFile(ctx context.Context, path string) (sum uint64, err error) {
	f, err := os.Open(path)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	buf := make([]byte, piece)
	for off := int64(0); retry.Sleep(ctx, piece*time.Second/scrubRate); off += piece {
		n, err := f.ReadAt(buf, off)
		sum += sumOfPages(buf[:n], off)
		if err == io.EOF {
			return sum, nil
		} else if err != nil {
			return 0, err
		}
	}
	return 0, ctx.Err()
}
