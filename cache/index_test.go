package cache

import (
	"math/rand/v2"
	"testing"

	"github.com/spokefs/spokefs/cache/evict"
)

func TestTheIndexGrowsByOneBucketAtATime(t *testing.T) {
	const blobs = 50_000
	x, rng := newIndex(), rand.New(rand.NewPCG(1, 2))
	seg := &segment{shelf: &shelf{space: &space{share: &share{}}}}
	x.setPages(seg, blobs)
	for i := range blobs {
		seg.slots = append(seg.slots, newSlot(rng.Uint64(), int64(i)))
		before := x.buckets
		x.insert(seg, i, evict.State(evict.Main))
		if x.buckets > before+1 || maxChain*int(x.buckets) < x.live {
			t.Fatalf("blob %d took it from %d to %d buckets", i, before, x.buckets)
		}
		old := rng.IntN(i + 1)
		if id, _ := x.Find(seg.slots[old].key); id != seg.id(old) {
			t.Fatalf("blob %d is lost after %d", old, i)
		}
	}
}
