package stream

import (
	"testing"

	"github.com/spokefs/spokefs/prefetch"
)

const size, step, window = 100 << 20, 128 << 10, 16 << 20

func read(m *Model, off int64) []prefetch.Bid {
	m.Observe(&prefetch.Access{Op: prefetch.Read, Stream: 1, Ino: 7, Off: off, Len: step, Size: size})
	return m.Bid(0, nil)
}

// Each byte is bid for once before it is read, and no further ahead than the window, though some bids are refused.
func TestReaderInOrder(t *testing.T) {
	m, covered, bids := New(window), int64(step), 0
	for off := int64(0); off < size; off += step {
		if covered < off+step {
			t.Fatalf("no bid before the read at %d", off)
		}
		for _, b := range read(m, off) {
			if b.Off != covered || b.Off+b.Len > min(size, off+step+window) {
				t.Fatalf("at %d, with %d covered: %+v", off, covered, b)
			}
			if bids++; bids%4 == 0 {
				m.Outcome(prefetch.Outcome{Bid: b, What: prefetch.Cancelled})
			} else {
				covered += b.Len
			}
		}
	}
	if m.Observe(&prefetch.Access{Op: prefetch.Close, Stream: 1}); len(m.readers) != 0 {
		t.Error("a closed stream is remembered")
	}
}

func TestReaderHereAndThere(t *testing.T) {
	m := New(window)
	for _, mib := range []int64{50, 3, 70, 20, 90} {
		if bids := read(m, mib<<20); len(bids) > 0 {
			t.Errorf("at %d MiB: %+v", mib, bids)
		}
	}
}
