package maintenance

import (
	"fmt"
	"slices"
	"testing"

	"github.com/spokefs/spokefs/fabric/hub/collect"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage"
)

func TestUsesAreTheSameInLittleMemory(t *testing.T) {
	withPacks(t, 0, func(t *testing.T, c *Collector, _ *farBucket, _ []namespace.Pack) {
		const packs, blobs = 40, 25
		marks := collect.NewMarker(c.marks)
		for i := range packs {
			end := &namespace.PackEnd{Key: fmt.Sprint("n/", i), Size: 1 << 20}
			for j := range blobs {
				b := c.deps.Hasher.Seal(storage.Chunk, fmt.Append(nil, i, "/", j), nil)
				end.Entries = append(end.Entries, namespace.PackEntry{Ref: b.Ref, Kind: b.Kind, Form: b.Form, Len: uint32(len(b.Data))})
				if j < i {
					marks.Mark(b.Ref, storage.Chunk)
				}
			}
			for _, op := range []namespace.Op{&namespace.PackBegin{Key: end.Key}, end} {
				if _, err := c.propose(t.Context(), op); err != nil {
					t.Fatal(err)
				}
			}
		}
		v, done := c.deps.State.View()
		defer done()
		want := c.countUses(usesOfCollection, marks, v)
		c.cfg.MaxListed = 4 * 7
		got := c.countUses(usesOfReport, marks, v)
		all := slices.Collect(got.numbers())
		if len(all) != packs || !slices.Equal(all, slices.Collect(want.numbers())) || len(got.recent) > 0 || want.runs > 0 {
			t.Fatalf("packs %v, of which %d are in memory", all, len(got.recent))
		}
		got.forget(all[3])
		want.forget(all[3])
		for i, number := range all {
			if u := got.get(number); u != want.get(number) || i != 3 && (u.Blobs != blobs || u.Live != min(i, blobs)) {
				t.Errorf("pack %d: %+v, and %+v in memory", i, u, want.get(number))
			}
		}
		got.clear()
		for key := range c.marks.Scan([]byte{keyUses}, []byte{keyUses + 1}) {
			t.Fatalf("the scratch space keeps %x", key)
		}
	})
}
