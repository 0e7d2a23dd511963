package cache

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"github.com/spokefs/spokefs/storage"
)

// Under the tag "invariants" a buffer is overwritten as soon as it is returned.
func TestFetchedBytesLastUntilTheLastReaderHasThem(t *testing.T) {
	r := newRig(t, Config{})
	random := make([]byte, 50_000)
	rand.NewChaCha8([32]byte{}).Read(random)
	for _, raw := range [][]byte{random, bytes.Repeat([]byte("compressible"), 5000)} {
		b := r.hasher.Seal(storage.Chunk, raw, nil)
		if err := r.blobs.Put(t.Context(), storage.Upload, []storage.Blob{b}); err != nil {
			t.Fatal(err)
		}
		parts := []Part{{Ref: b.Ref}, {Ref: b.Ref}, {Ref: b.Ref}}
		flights, _ := r.store.joinAll(t.Context(), storage.Demand, parts)
		for i, f := range flights {
			got := make([]byte, len(raw))
			if err := r.store.readFlight(t.Context(), f, got, 0); err != nil || !bytes.Equal(got, raw) {
				t.Fatalf("form %d: reader %d has other bytes: %v", b.Form, i, err)
			}
			if returned, last := f.buf == nil, i == len(parts)-1; returned != last {
				t.Errorf("form %d: after reader %d, returned is %v", b.Form, i, returned)
			}
		}
	}
}
