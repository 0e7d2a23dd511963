package content

import (
	"bytes"
	"testing"
)

func TestABufferIsNotReusedAfterTheCacheHasFailed(t *testing.T) {
	f := newTestFile(t)
	must(t, f.store.cache.Close())
	for _, compresses := range []bool{false, true} {
		b := &block{buf: buffers.Get(64 << 10)}
		raw := *b.buf
		if clear(raw); !compresses {
			f.random.Read(raw)
		}
		want := bytes.Clone(raw)
		b.chunks = [][]byte{raw}
		if f.store.seal(b); b.buf != nil || !bytes.Equal(raw, want) {
			t.Errorf("compresses: %v: the buffer goes back to the pool", compresses)
		}
	}
}
