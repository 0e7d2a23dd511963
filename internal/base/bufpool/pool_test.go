package bufpool

import (
	"bytes"
	"testing"
)

func TestSizes(t *testing.T) {
	var p Pool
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
	buf := p.Get(100_000)
	kept := *buf
	clear(kept)
	p.Put(buf)
	if zeros := bytes.Count(kept, []byte{0}); poisons && zeros > 0 || !poisons && zeros != len(kept) {
		t.Errorf("%d of %d bytes are unchanged", zeros, len(kept))
	}
}
