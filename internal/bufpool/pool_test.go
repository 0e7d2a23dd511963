package bufpool

import (
	"bytes"
	"testing"
)

func TestSizes(t *testing.T) {
	var p Pool
	p.maxIdle.Store(defaultIdle)
	sizes := []int{0, 1, 16 << 20, 16<<20 + 1} // ascending, so that no larger buffer is idle
	for n := 60; n < 5000; n++ {
		sizes = append(sizes, n)
	}
	for _, n := range sizes {
		buf := p.Get(n)
		if len(*buf) != n || cap(*buf) > max(smallest, n+n/4) || n >= smallest && n&(n-1) == 0 && cap(*buf) != n {
			t.Fatalf("asked for %d bytes, got %d of %d", n, len(*buf), cap(*buf))
		}
		p.Put(buf)
	}
}

// gRPC may return buffers that it has made itself.
func TestBuffersOfOtherSizes(t *testing.T) {
	var p Pool
	p.maxIdle.Store(defaultIdle)
	p.Put(nil)
	for n := range 300 {
		p.Put(new(make([]byte, n)))
	}
	for n := range 300 {
		if buf := p.Get(n); len(*buf) != n {
			t.Fatalf("asked for %d bytes, got %d", n, len(*buf))
		}
	}
}

func TestOnlyTestBuildsOverwriteReturnedBuffers(t *testing.T) {
	var p Pool
	p.maxIdle.Store(defaultIdle)
	buf := p.Get(100_000)
	kept := *buf
	clear(kept)
	p.Put(buf)
	if zeros := bytes.Count(kept, []byte{0}); poisons && zeros > 0 || !poisons && zeros != len(kept) {
		t.Errorf("%d of %d bytes are unchanged", zeros, len(kept))
	}
}

func TestLargeBuffersStayWhileTheyAreNeededAndWithinTheLimit(t *testing.T) {
	var p Pool
	p.maxIdle.Store(2 * stacked)
	first, second, third := p.Get(stacked), p.Get(stacked), p.Get(stacked)
	p.Put(first)
	p.Put(second)
	p.Put(third)
	p.trim()
	if p.Get(stacked) != second {
		t.Error("want the newest buffer that was within the limit")
	}
	p.Put(second)
	if p.trim(); p.idle.Load() != stacked || p.Get(stacked) != second {
		t.Error("want only the unused buffer to be dropped")
	}
}

func TestOnlyTheOfferedBytesAreHandedOver(t *testing.T) {
	consumer := &Handover{}
	buf := Get(100)
	copy((*buf)[10:], "kept")
	consumer.Offer(buf, func() bool {
		if consumer.Take(make([]byte, 90)) != nil || consumer.Take((*buf)[10:50]) != nil {
			t.Error("the buffer was handed over for other bytes")
		}
		if consumer.Take((*buf)[10:]) != buf || consumer.Take((*buf)[10:]) != nil {
			t.Error("want the buffer exactly once")
		}
		return true
	})
	if !bytes.HasPrefix((*buf)[10:], []byte("kept")) {
		t.Error("the producer has returned the buffer")
	}
}
