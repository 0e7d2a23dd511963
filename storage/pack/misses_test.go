package pack

import (
	"errors"
	"fmt"
	"testing"

	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/transfer"
)

func TestWhoVerifiesADamagedChunk(t *testing.T) {
	s, b, x := start(t, Config{Cache: 1}, testHasher)
	blobs, refs := putNoise(t, s, 1, 3, missSpan)
	key := x.at[refs[0]].Key
	body := make([]byte, x.at[refs[0]].Size)
	if err := b.Bucket.Get(t.Context(), key, 0, body); err != nil {
		t.Fatal(err)
	}
	for _, blob := range blobs {
		body[x.at[blob.Ref].Off] ^= 1
	}
	if err := errors.Join(b.Delete(t.Context(), key), b.Bucket.Put(t.Context(), key, body)); err != nil {
		t.Fatal(err)
	}
	cache := &mapCache{}
	s.deps.Cache = cache
	for _, step := range []struct {
		name  string
		ref   storage.Ref
		how   transfer.Request
		found bool
	}{
		{"first read", refs[0], transfer.Request{Class: storage.Demand, ReaderVerifies: true}, false},
		{"second read", refs[0], transfer.Request{Class: storage.Demand, ReaderVerifies: true}, true},
		{"reader that does not ask again", refs[1], transfer.Request{Class: storage.Demand, ReaderVerifies: false}, true},
		{"scrub", refs[2], transfer.Request{Class: storage.Scrub, ReaderVerifies: true}, true},
	} {
		for _, err := range s.Fetch(t.Context(), step.how, []storage.Ref{step.ref}) {
			if errors.Is(err, storage.ErrCorrupt) != step.found {
				t.Errorf("%s: %v", step.name, err)
			}
		}
	}
	for ref := range cache.blobs.Range {
		t.Errorf("damaged blob %v was cached", ref)
	}
}

func TestMissesForgetOnlyPacksThatAreNotRead(t *testing.T) {
	var m misses
	idle, busy := Location{Key: "idle"}, Location{Key: "busy"}
	m.note(idle)
	m.note(busy)
	for i := range 2 * maxMissedPacks {
		if m.note(Location{Key: fmt.Sprint(i)}) || i%1000 == 0 && !m.note(busy) {
			t.Fatalf("wrong after %d packs", i)
		}
	}
	if m.note(idle) || len(m.now)+len(m.old) > 2*maxMissedPacks {
		t.Errorf("%d and %d packs are remembered", len(m.now), len(m.old))
	}
}
