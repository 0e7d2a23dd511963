package export

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/internal/testenv"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/chunk"
	"github.com/spokefs/spokefs/storage/plain"
)

const roundTrip = time.Second

// farStore is an empty target that takes a round trip for each request. It keeps only the objects' headers.
type farStore struct {
	plain.Store
	headers sync.Map
}

func (*farStore) List(context.Context, string, string) ([]storage.SourceObject, bool, error) {
	time.Sleep(roundTrip)
	return nil, false, nil
}

func (s *farStore) Describe(_ context.Context, key string) (plain.Object, error) {
	time.Sleep(roundTrip)
	stored, ok := s.headers.Load(key)
	if !ok {
		return plain.Object{}, storage.ErrNotExist
	}
	h := stored.(plain.Header)
	return plain.Object{Key: key, ETag: "1", Size: h.Size, Metadata: h.Metadata}, nil
}

func (s *farStore) Put(_ context.Context, h plain.Header, _ []byte) error {
	time.Sleep(roundTrip)
	s.headers.Store(h.Key, h)
	return nil
}

func (s *farStore) Begin(_ context.Context, h plain.Header) (plain.Upload, error) {
	time.Sleep(roundTrip)
	return farUpload{store: s, header: h}, nil
}

type farUpload struct {
	plain.Upload
	store  *farStore
	header plain.Header
}

func (farUpload) Sequential() bool { return false }

func (farUpload) Part(context.Context, int, int64, []byte) error {
	time.Sleep(roundTrip)
	return nil
}

func (u farUpload) Complete(ctx context.Context) error { return u.store.Put(ctx, u.header, nil) }

// hubWithFiles returns a hub whose top directory has files of noise.
func hubWithFiles(t *testing.T, count, size int) *local.Hub {
	h, ctx := local.NewCloudHub(t, 2<<30), t.Context()
	h.Bucket.Cloud = local.Cloud{}
	fs, noise := h.Default("writer").Portal("main").As(fabric.Root()), rand.NewChaCha8([32]byte{})
	check := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	piece := make([]byte, min(size, 1<<20))
	for i := range count {
		a, _, err := fs.Make(ctx, fabric.RootIno, fmt.Sprint(i), fabric.NodeSpec{Type: fabric.TypeFile, Mode: 0o644})
		check(err)
		f, err := fs.Open(ctx, a.Ino, fabric.OpenWrite)
		check(err)
		for off := 0; off < size; off += len(piece) {
			noise.Read(piece)
			_, _, err = f.WriteAt(ctx, piece, int64(off))
			check(err)
		}
		check(f.Sync(ctx))
		check(f.Close(ctx))
	}
	return h
}

func TestAnExportOverlapsItsRequests(t *testing.T) {
	testenv.Long(t)
	for _, c := range []struct{ count, size, most int }{{128, 20_000, 16}, {1, 192 << 20, 24}} {
		synctest.Test(t, func(t *testing.T) {
			h := hubWithFiles(t, c.count, c.size)
			h.Bucket.Cloud.Latency = roundTrip
			tree, err := FindTree(func() (kv.View, func()) { return h.State(), func() {} }, "", "/")
			if err != nil {
				t.Fatal(err)
			}
			info, _ := namespace.GetInfo(h.State())
			run := &Run{
				Tree: tree, Fetch: h.Engine().FetchOnce, Hasher: chunk.New(info.DigestKey), Scratch: &kv.Mem{},
				Target: NewBucket(&farStore{}, storage.Location{Kind: "s3"}, "owner"), Log: slog.New(slog.DiscardHandler),
			}
			began := time.Now()
			progress, err := run.Do(t.Context(), time.Hour, func(namespace.ExportProgress) error { return nil })
			trips := int(time.Since(began) / roundTrip)
			t.Logf("%d files of %d bytes: %d round trips", c.count, c.size, trips)
			if err != nil || int(progress.Sent) != c.count || trips > c.most {
				t.Errorf("want all files in at most %d round trips: %+v, %v", c.most, progress, err)
			}
		})
	}
}
