package hubnode

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/hub/consensus"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/datadir"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/raftgroup"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/replica"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/standby"
	"github.com/spokefs/spokefs/fabric/hub/state"
	"github.com/spokefs/spokefs/internal/retry"
	"github.com/spokefs/spokefs/internal/testenv"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/disk"
	"github.com/spokefs/spokefs/storage/mem"
)

// recordingBucket lists its changes in their order. A nil body is a deletion.
type recordingBucket struct {
	mem.Bucket
	mu     sync.Mutex
	keys   []string
	bodies [][]byte
}

func (b *recordingBucket) record(key string, body []byte, change func() error) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	err := change()
	if err == nil {
		b.keys = append(b.keys, key)
		b.bodies = append(b.bodies, slices.Clone(body))
	}
	return err
}

func (b *recordingBucket) Put(ctx context.Context, key string, body []byte) error {
	return b.record(key, body, func() error { return b.Bucket.Put(ctx, key, body) })
}

func (b *recordingBucket) Delete(ctx context.Context, key string) error {
	return b.record(key, nil, func() error { return b.Bucket.Delete(ctx, key) })
}

// statesSince returns the hash of a namespace's state after each entry of its log, from a checkpoint on.
func statesSince(t *testing.T, n *testNode, checkpoint string, after consensus.EntryID) (all [][32]byte) {
	g := n.main(t).Group
	m, err := state.Open(state.Config{Apply: datadir.ApplyNamespace}, disk.NewMem())
	must(t, err)
	defer m.Close()
	files, _, err := g.State.(*state.Machine).Export(checkpoint)
	must(t, err)
	must(t, errors.Join(m.Import(checkpoint, files), m.Restore(checkpoint)))
	all = append(all, m.Hash())
	for e, err := range g.Log.(raftgroup.LogReader).Since(after) {
		must(t, err)
		m.Apply(slices.Repeat([]uint64{e.Index}, len(e.Commands)), e.Commands)
		all = append(all, m.Hash())
	}
	return all
}

// A real hub writes, deletes, collects and prunes. Wherever its copying is cut, the standby has a state that the hub has
// had, no older than at the cut before, and a promotion of it passes fsck.
func TestEveryCutOfTheCopyIsAPrefix(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	if testing.Short() {
		t.Skip("promotes a hundred copies")
	}
	ctx := t.Context()
	east, west := twoRegions(t, "")
	far := &recordingBucket{}
	east.cfg.Hub.Orphan.Duration = time.Millisecond
	east.wrapFar = func(storage.Bucket) storage.Bucket { return farBucket{far, &east.link} }
	east.link.block("")
	east.startWithMain(t)
	fs, g := east.root(t), east.main(t).Group
	synced(t, fs, "before", noise(9, 50_000))
	first, err := g.Log.(raftgroup.LogReader).Newest()
	must(t, errors.Join(err, g.State.Checkpoint("first")))
	east.link.blocked.Store(nil)
	for i := range uint64(3) {
		synced(t, fs, fmt.Sprint(i), noise(i, 50_000))
		awaitShipped(t, 2, east.testNode)
	}
	_, err = fs.Remove(ctx, fs.Root(), "0", fabric.RemoveFile, fabric.Cond{})
	must(t, err)
	packs := east.objects(t, "main-")
	eventually(t, "the file's pack is collected", func() bool {
		retry.Sleep(ctx, time.Second) // each collection adds cuts
		east.Collect(ctx, "main")
		return east.main(t).Collector.Reap(ctx) == nil && east.objects(t, "main-") < packs
	})
	shipper := east.hub.shipping.Shipments()[1].Running()
	must(t, errors.Join(shipper.Sweep(ctx), shipper.SaveBase(ctx), shipper.SaveBase(ctx)))
	far.mu.Lock()
	keys, bodies := far.keys, far.bodies
	far.mu.Unlock()
	states := statesSince(t, east.testNode, "first", first)
	stream := shipper.Name
	east.stop()

	cut, host, reached := &mem.Bucket{}, thisMachine, -1
	host.OpenBucket = func(context.Context, config.Bucket) (storage.Bucket, error) { return cut, nil }
	for i, key := range keys {
		if bodies[i] == nil {
			must(t, cut.Delete(ctx, key))
		} else {
			must(t, cut.Put(ctx, key, bodies[i]))
		}
		groups, found, err := VerifyStandby(ctx, *west.cfg.Hub, host)
		if reached < 0 && (errors.Is(err, standby.ErrNothingShipped) || err == nil && groups[1].Missing != "") {
			continue
		}
		if err != nil || len(found) > 0 {
			t.Fatalf("after %s: %v, %v", key, found, err)
		}
		f := replica.Follower{
			Stream: replica.Replica{Stored: cut, Plain: cut}.Stream(stream), Dir: disk.NewMem(),
			Config: state.Config{Apply: datadir.ApplyNamespace}, Speaks: fabric.Spoken(),
		}
		must(t, f.CatchUp(ctx))
		at := slices.Index(states, f.State().Hash())
		if must(t, f.Close()); at < max(reached, 0) {
			t.Fatalf("after %s, the standby has state %d, and it had %d", key, at, reached)
		}
		reached = at
	}
	if t.Logf("%d cuts, up to state %d", len(keys), reached); reached <= 0 {
		t.Error("nothing was shipped")
	}
}

// failingBucket calls crash after some number of writes.
type failingBucket struct {
	storage.Bucket
	left  *atomic.Int64
	crash func()
}

func (b failingBucket) Put(ctx context.Context, key string, body []byte) error {
	if b.left.Load() <= 0 {
		return storage.ErrUnavailable
	}
	err := b.Bucket.Put(ctx, key, body)
	if b.left.Add(-1) == 0 {
		b.crash()
		return storage.ErrUnavailable
	}
	return err
}

// The standby is stopped after each write of its promotion: the claim, the report, the generation and the last step.
func TestAnInterruptedPromotionGoesOn(t *testing.T) {
	t.Parallel()
	east, west := twoRegions(t, "")
	east.startWithMain(t)
	synced(t, east.root(t), "file", noise(1, 100_000))
	awaitShipped(t, 2, east.testNode)
	east.stop()
	r, err := standby.OpenReplica(t.Context(), *west.cfg.Hub, thisMachine)
	must(t, errors.Join(err, r.Next().Record(t.Context(), replica.Takeover)))
	for _, writes := range []int64{1, 2, 1, 2} {
		ctx, crash := context.WithCancel(t.Context())
		b, host := failingBucket{r.Stored, new(atomic.Int64), crash}, thisMachine
		b.left.Store(writes)
		host.OpenBucket = func(context.Context, config.Bucket) (storage.Bucket, error) { return b, nil }
		s, err := OpenStandby(*west.cfg.Hub, host)
		must(t, err)
		if err := errors.Join(s.Run(ctx), s.Close()); !errors.Is(err, context.Canceled) {
			t.Fatalf("got %v", err)
		}
		west.refused(t, "data directory of a standby")
	}
	must(t, west.follow(t)())
	must(t, west.follow(t)()) // as at each later start
	west.start(t)
	has(t, west.root(t), "file", noise(1, 100_000))
	west.clean(t)
}
