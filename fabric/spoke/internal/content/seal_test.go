package content

import (
	"bytes"
	"testing"

	"github.com/spokefs/spokefs/internal/bufpool"
)

func TestABufferIsNotReusedAfterTheCacheHasFailed(t *testing.T) {
	f := newTestFile(t)
	must(t, f.store.cache.Close())
	for _, compresses := range []bool{false, true} {
		b := &block{buf: bufpool.Get(64 << 10)}
		raw := *b.buf
		if clear(raw); !compresses {
			f.random.Read(raw)
		}
		want := bytes.Clone(raw)
		b.chunks, b.places = [][]byte{raw}, []chunkPlace{{}}
		if f.store.seal(b); b.buf != nil || !bytes.Equal(raw, want) {
			t.Errorf("compresses: %v: the buffer goes back to the pool", compresses)
		}
	}
}
