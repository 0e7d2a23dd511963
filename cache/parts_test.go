package cache

import (
	"bytes"
	"errors"
	"testing"

	"github.com/spokefs/spokefs/storage"
)

func TestAReadLargerThanTheCacheFetchesEachBlobOnce(t *testing.T) {
	r := newRig(t, Config{Capacity: 1 << 20})
	var parts []Part
	var want [][]byte
	for seed := range byte(40) {
		ref, raw := r.put(seed, 100_000)
		parts, want = append(parts, Part{Ref: ref, Off: 7, Dst: make([]byte, 99_000)}), append(want, raw[7:99_007])
	}
	misses := 0
	if err := r.store.ReadParts(t.Context(), storage.Demand, parts, func() { misses++ }); err != nil {
		t.Fatal(err)
	}
	for i, p := range parts {
		if n := r.blobs.fetched[p.Ref]; n != 1 || !bytes.Equal(p.Dst, want[i]) {
			t.Errorf("part %d: fetched %d times, right bytes: %v", i, n, bytes.Equal(p.Dst, want[i]))
		}
	}
	if err := r.store.ReadParts(t.Context(), storage.Demand, parts[39:], func() { misses++ }); err != nil || misses != 1 {
		t.Errorf("a cold and a warm read reported %d misses, want 1; %v", misses, err)
	}
}

func TestAPartOutsideItsBlobIsRefused(t *testing.T) {
	r := newRig(t, Config{})
	ref, _ := r.put(1, 100)
	err := r.store.ReadParts(t.Context(), storage.Demand, []Part{{Ref: ref, Off: 1, Dst: make([]byte, 100)}}, func() {})
	if !errors.Is(err, storage.ErrCorrupt) {
		t.Errorf("got %v, want ErrCorrupt", err)
	}
}
