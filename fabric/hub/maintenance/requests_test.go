package maintenance

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/fabric/hub/collect"
	"github.com/spokefs/spokefs/fabric/hub/internal/group"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/chunk"
	"github.com/spokefs/spokefs/storage/mem"
	"github.com/spokefs/spokefs/storage/pack"
)

const roundTrip = 200 * time.Millisecond

// farBucket takes a round trip for each request, and cannot read one key.
type farBucket struct {
	mem.Bucket
	unreadable string
}

func (b *farBucket) Get(ctx context.Context, key string, off int64, p []byte) error {
	time.Sleep(roundTrip)
	if key == b.unreadable {
		return storage.ErrUnavailable
	}
	return b.Bucket.Get(ctx, key, off, p)
}

func (b *farBucket) Size(ctx context.Context, key string) (int64, error) {
	time.Sleep(roundTrip)
	return b.Bucket.Size(ctx, key)
}

func (b *farBucket) Delete(ctx context.Context, key string) error {
	time.Sleep(roundTrip)
	return b.Bucket.Delete(ctx, key)
}

// lockedNamespace is an emptyNamespace for concurrent use.
type lockedNamespace struct {
	emptyNamespace
	mu sync.Mutex
}

func (n *lockedNamespace) View() (kv.View, func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.emptyNamespace.View()
}

func (n *lockedNamespace) Propose(ctx context.Context, cmd []byte) ([]byte, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.emptyNamespace.Propose(ctx, cmd)
}

// withPacks runs a test on a collector whose bucket has so many small packs.
func withPacks(t *testing.T, count int, test func(t *testing.T, c *Collector, b *farBucket, packs []namespace.Pack)) {
	synctest.Test(t, func(t *testing.T) {
		n, b, ctx := &lockedNamespace{}, &farBucket{}, t.Context()
		c := n.node(&kv.Mem{})
		c.deps.Log, c.deps.State, c.deps.Bucket, c.deps.Hasher = n, n, b, chunk.New([32]byte{})
		ops := []namespace.Op{&namespace.Init{Info: namespace.Info{ID: 1, Name: "n", History: 1}}}
		for i := range count {
			key := fmt.Sprint("n/", i)
			blob := c.deps.Hasher.Seal(storage.Chunk, []byte(key), nil)
			var builder pack.Builder
			builder.Add(pack.Entry{Ref: blob.Ref, Kind: blob.Kind, Form: blob.Form}, blob.Data)
			object, _ := builder.Seal()
			if err := b.Put(ctx, key, object); err != nil {
				t.Fatal(err)
			}
			ops = append(ops, &namespace.PackBegin{Key: key}, &namespace.PackEnd{Key: key, Size: int64(len(object))})
		}
		for _, op := range ops {
			if _, err := c.propose(ctx, op); err != nil {
				t.Fatal(err)
			}
		}
		test(t, c, b, c.packs(namespace.PackWhole, namespace.PackWhole))
	})
}

func TestGarbageIsDeletedWithManyRequestsAtOnce(t *testing.T) {
	withPacks(t, 128, func(t *testing.T, c *Collector, b *farBucket, packs []namespace.Pack) {
		began := time.Now()
		if err := c.remove(t.Context(), slices.Chunk(packs, c.cfg.Batch)); err != nil || time.Since(began) > 4*roundTrip {
			t.Errorf("%d round trips: %v", time.Since(began)/roundTrip, err)
		}
		for o := range b.List(t.Context(), "", "") {
			t.Errorf("%s is left", o.Key)
		}
	})
}

func TestScrubReadsManyPacksAtOnce(t *testing.T) {
	withPacks(t, 128, func(t *testing.T, c *Collector, _ *farBucket, packs []namespace.Pack) {
		began := time.Now()
		v, err := c.Verify(t.Context(), 0, false)
		if err != nil || v.Last != packs[127].Number || len(v.Bad) > 0 || time.Since(began) > 2*roundTrip {
			t.Errorf("%+v after %d round trips: %v", v, time.Since(began)/roundTrip, err)
		}
	})
}

func TestScrubPassesNoPackThatItCouldNotRead(t *testing.T) {
	withPacks(t, 128, func(t *testing.T, c *Collector, b *farBucket, packs []namespace.Pack) {
		b.unreadable = packs[10].Key
		if v, err := c.Verify(t.Context(), 0, false); err == nil || v.Last != packs[9].Number {
			t.Errorf("%+v: %v", v, err)
		}
	})
}

// docs/operate/sizing.md advises this budget for a petabyte.
func TestScrubsWindowCarriesALargeBudget(t *testing.T) {
	const budget, fullPack, packTime = 22 << 30, 16 << 20, 240 * time.Millisecond // on S3, with its slow tail
	c := &Collector{cfg: Config{ScrubBytes: budget}.WithDefaults()}
	if perMinute := c.scrubWindow() / fullPack * fullPack * int64(time.Minute/packTime); perMinute < budget {
		t.Errorf("scrub can read %d GiB a minute", perMinute>>30)
	}
}

func TestCompactionReadsSeveralPacksAtOnce(t *testing.T) {
	withPacks(t, 128, func(t *testing.T, c *Collector, _ *farBucket, packs []namespace.Pack) {
		c.cfg.Markers = 8
		began := time.Now()
		err := c.compact(t.Context(), collect.NewMarker(c.marks), packs)
		worn := c.packs(namespace.PackWorn, namespace.PackWorn)
		if err != nil || len(worn) != len(packs) || time.Since(began) > 16*roundTrip {
			t.Errorf("%d packs after %d round trips: %v", len(worn), time.Since(began)/roundTrip, err)
		}
	})
}

func TestFsckReadsSeveralIndexesAtOnce(t *testing.T) {
	withPacks(t, 128, func(t *testing.T, c *Collector, _ *farBucket, _ []namespace.Pack) {
		began := time.Now()
		found, err := c.CheckPacks(t.Context(), false)
		if took := time.Since(began); err != nil || len(found) > 0 || took == 0 || took > 8*roundTrip {
			t.Errorf("%v after %d round trips: %v", found, took/roundTrip, err)
		}
	})
}

// farLog takes a round trip for each command.
type farLog struct{ group.Log }

func (l farLog) Propose(ctx context.Context, cmd []byte) ([]byte, error) {
	time.Sleep(roundTrip)
	return l.Log.Propose(ctx, cmd)
}

func TestUnknownPacksAreAdoptedInFewCommands(t *testing.T) {
	withPacks(t, 0, func(t *testing.T, c *Collector, b *farBucket, _ []namespace.Pack) {
		const count = 1000
		c.deps.Prefix = "n"
		for i := range count {
			if err := b.Put(t.Context(), fmt.Sprintf("n/00/%026d-lost", i), []byte("x")); err != nil {
				t.Fatal(err)
			}
		}
		began := time.Now()
		err := c.Adopt(t.Context(), farLog{c.deps.Log})
		adopted := c.packs(0, namespace.PackWhole)
		if err != nil || len(adopted) != count || time.Since(began) > 4*roundTrip {
			t.Errorf("%d packs after %d round trips: %v", len(adopted), time.Since(began)/roundTrip, err)
		}
	})
}
