package upload

import (
	"context"
	"errors"
	"log/slog"
	"math"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/cache"
	"github.com/spokefs/spokefs/cache/journal"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/budget"
	"github.com/spokefs/spokefs/fabric/spoke/internal/content"
	"github.com/spokefs/spokefs/fabric/spoke/internal/env"
	"github.com/spokefs/spokefs/fabric/spoke/internal/remote"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/chunk"
	"github.com/spokefs/spokefs/storage/disk"
	"github.com/spokefs/spokefs/storage/transfer"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// testHub lacks every blob, and is also the link to itself.
type testHub struct {
	Hub
	transfer.Blobs
	put     func(ctx context.Context, bytes int) error
	backlog bool
}

func (h *testHub) Current() *remote.Session                                          { return &remote.Session{Blobs: h} }
func (h *testHub) AwaitSession(context.Context) (*remote.Session, error)             { return h.Current(), nil }
func (*testHub) Refetch(_ context.Context, _ time.Duration, call func() error) error { return call() }
func (*testHub) LinkIsLimit() bool                                                   { return false }
func (*testHub) UploadWindow(int) int64                                              { return math.MaxInt64 }
func (*testHub) BytesSent() int64                                                    { return 0 }
func (h *testHub) HasBacklog() bool                                                  { return h.backlog }

func (*testHub) Missing(_ context.Context, refs, dst []storage.Ref) ([]storage.Ref, error) {
	return append(dst, refs...), nil
}

func (h *testHub) Put(ctx context.Context, _ storage.Class, blobs []storage.Blob, _ ...*[]byte) error {
	bytes := 0
	for _, b := range blobs {
		bytes += len(b.Data)
	}
	return h.put(ctx, bytes)
}

// testNode is the Uploader of one namespace, with a window of 4 MiB.
type testNode struct {
	*Uploader
	t       *testing.T
	journal *journal.Journal
	random  *rand.ChaCha8
}

func newTestNode(t *testing.T, hub *testHub, batch int, memory *budget.Share) *testNode {
	hasher, log, began := chunk.New([32]byte{1}), slog.New(slog.DiscardHandler), time.Now()
	j, err := journal.Open(journal.Config{}, disk.NewMem(), "node")
	must(t, err)
	c, err := cache.Open(cache.Config{Capacity: 1 << 30}, cache.Deps{Disk: disk.NewMem(), Verify: hasher.Verify, Slog: log})
	must(t, err)
	e := env.New(func() fabric.Instant { return fabric.Instant(time.Since(began)) }, time.Now, log)
	t.Cleanup(func() {
		e.Stop()
		e.Wait()
		must(t, errors.Join(c.Close(), j.Close()))
	})
	link := Link{Current: hub.Current, RoundTrip: func() time.Duration { return 0 }}
	store := content.New(content.Config{Chunking: chunk.Default(), Nodes: 1 << 20, DensePays: link.IsLimit}, hasher, c, j)
	cfg := Config{Batch: batch, Bundle: batch, Bundles: 4, Window: 4 << 20, Quiet: time.Second}
	return &testNode{New(cfg, Deps{Env: e, Content: store, Hub: hub, Link: link, Memory: memory}), t, j, rand.NewChaCha8([32]byte{})}
}

// newFile returns a version with random bytes.
func (n *testNode) newFile(size int64) *content.Version {
	v := &content.Version{}
	for v.Size < size {
		data := make([]byte, min(size-v.Size, 512<<10))
		n.random.Read(data)
		place, seq, err := n.journal.Append(journal.Record{Type: journal.Write, Ino: 2, Off: v.Size, Len: int64(len(data))}, data)
		must(n.t, err)
		v.Over.Put(content.Piece{Off: v.Size, Len: int64(len(data)), Place: place, Seq: seq})
		v.Size += int64(len(data))
	}
	return v
}

func TestAnUploadWaitsForItsBatchesDuringABacklog(t *testing.T) {
	for backlog, want := range map[bool]int64{true: 1, false: 4} {
		synctest.Test(t, func(t *testing.T) {
			var puts atomic.Int64
			n := newTestNode(t, &testHub{backlog: backlog, put: func(ctx context.Context, _ int) error {
				puts.Add(1)
				<-ctx.Done()
				return ctx.Err()
			}}, 1<<20, nil)
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			n.Upload(ctx, n.newFile(12<<20), Options{})
			if puts.Load() != want {
				t.Errorf("backlog %v: %d batches were begun, want %d", backlog, puts.Load(), want)
			}
		})
	}
}
