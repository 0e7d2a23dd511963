package cache

import (
	"bytes"
	"log/slog"
	"testing"

	"github.com/spokefs/spokefs/internal/golden"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/chunk"
	"github.com/spokefs/spokefs/storage/disk"
)

// TestGolden holds docs/internals/formats/cache.md: a chunk of two blocks, then a node.
func TestGolden(t *testing.T) {
	const name = "testdata/segment-v2.golden"
	h := chunk.New([32]byte{1})
	deps := func(d disk.Dir) Deps {
		return Deps{Disk: d, Verify: h.Verify, Slog: slog.New(slog.DiscardHandler)}
	}
	blobs := []struct {
		kind storage.Kind
		raw  []byte
	}{{storage.Chunk, bytes.Repeat([]byte("golden! "), 2100)}, {storage.Node, []byte("a node, for all that the cache knows")}}
	d := disk.NewMem()
	s, err := Open(Config{}, deps(d))
	if err != nil {
		t.Fatal(err)
	}
	for _, b := range blobs {
		s.Add(h.Seal(b.kind, b.raw, nil).Ref, b.kind, b.raw)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	got := content(t, d, segmentName(1))
	golden.Format(t, name, got)

	d = disk.NewMem()
	f, err := d.Open(segmentName(1), disk.Create)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteAt(got, 0); err != nil {
		t.Fatal(err)
	}
	f.Close()
	if s, err = Open(Config{}, deps(d)); err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	for _, b := range blobs {
		ref := h.Seal(b.kind, b.raw, nil).Ref
		if p, kind := s.Peek(ref); !bytes.Equal(p, b.raw) || kind != b.kind {
			t.Errorf("%v is not read back", ref)
		}
	}
}

// content reads a file whole.
func content(t *testing.T, d disk.Dir, name string) []byte {
	t.Helper()
	f, err := d.Open(name, disk.ReadOnly)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	n, err := f.Size()
	if err != nil {
		t.Fatal(err)
	}
	p := make([]byte, n)
	if _, err := f.ReadAt(p, 0); err != nil {
		t.Fatal(err)
	}
	return p
}
