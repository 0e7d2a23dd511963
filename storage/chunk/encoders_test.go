package chunk

import (
	"bytes"
	"runtime"
	"testing"

	"github.com/spokefs/spokefs/storage"
)

func TestOneWriterFillsOneEncoder(t *testing.T) {
	const workers = 16
	c, raw := NewCodec(Config{Workers: workers}), text(1, 200_000)
	dst := make([]byte, 0, 2*len(raw))
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for range workers {
		c.Compress(dst, raw)
	}
	runtime.ReadMemStats(&after)
	if used := after.TotalAlloc - before.TotalAlloc; used > 4<<20 {
		t.Errorf("it has allocated %d KiB", used>>10)
	}
}

func TestABlobMayExceedTheWindow(t *testing.T) {
	h, raw := New([32]byte{}), text(1, storage.MaxRaw)
	b := h.Seal(storage.Chunk, raw, nil)
	if got, err := h.Verify(b, nil); err != nil || b.Form != storage.Zstd || !bytes.Equal(got, raw) {
		t.Errorf("form %v, %d bytes: %v", b.Form, len(got), err)
	}
}
