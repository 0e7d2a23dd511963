package content

import (
	"bytes"
	"errors"
	"log/slog"
	"math/rand/v2"
	"testing"

	"github.com/spokefs/spokefs/cache"
	"github.com/spokefs/spokefs/cache/journal"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/chunk"
	"github.com/spokefs/spokefs/storage/disk"
)

// testFile is a file in a Store, beside the bytes that it should have.
type testFile struct {
	Version
	t      *testing.T
	store  *Store
	want   []byte
	seq    uint64
	random *rand.ChaCha8
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newTestFile(t *testing.T) *testFile {
	hasher := chunk.New([32]byte{1})
	j, err := journal.Open(journal.Config{}, disk.NewMem(), "node")
	must(t, err)
	c, err := cache.Open(cache.Config{Capacity: 1 << 30},
		cache.Deps{Disk: disk.NewMem(), Verify: hasher.Verify, Slog: slog.New(slog.DiscardHandler)})
	must(t, err)
	t.Cleanup(func() { must(t, errors.Join(c.Close(), j.Close())) })
	cfg := Config{Chunking: chunk.Default(), Nodes: 1 << 20, DensePays: func() bool { return false }}
	return &testFile{t: t, store: New(cfg, hasher, c, j), random: rand.NewChaCha8([32]byte{})}
}

// put lays a piece over the file, and returns its range of the wanted bytes.
func (f *testFile) put(p Piece) []byte {
	f.seq++
	p.Seq = f.seq
	f.Over.Put(p)
	f.Size = max(f.Size, p.End())
	f.want = append(f.want, make([]byte, f.Size-int64(len(f.want)))...)
	return f.want[p.Off:p.End()]
}

func (f *testFile) write(off, n int64) {
	data := make([]byte, n)
	f.random.Read(data)
	place, _, err := f.store.journal.Append(journal.Record{Type: journal.Write, Ino: 2, Off: off, Len: n}, data)
	must(f.t, err)
	copy(f.put(Piece{Off: off, Len: n, Place: place}), data)
}

func (f *testFile) punch(off, n int64) { clear(f.put(Piece{Off: off, Len: n, Hole: true})) }

// testSink verifies and counts what it gets.
type testSink struct {
	hasher  *chunk.Hasher
	refusal error
	bytes   int64
}

func (*testSink) Reserve(Need, func() error) error { return nil }
func (*testSink) Window() int64                    { return 4 << 20 }
func (*testSink) IsBusy() bool                     { return false }
func (s *testSink) Add(sealed Sealed) error        { return s.Finish(sealed.Blobs) }

func (s *testSink) Finish(blobs []storage.Blob) error {
	for _, b := range blobs {
		if _, err := s.hasher.Verify(b, nil); err != nil {
			return err
		}
		s.bytes += int64(len(b.Data))
	}
	return s.refusal
}

// publish makes the current version the base, and returns the bytes that were sent.
func (f *testFile) publish() int64 {
	out := &testSink{hasher: f.store.hasher}
	var base namespace.Content
	var err error
	if f.Size <= fabric.MaxInline {
		base, err = f.store.Inline(f.t.Context(), &f.Version)
	} else {
		base, err = f.store.Cut(f.t.Context(), &f.Version, false, out)
	}
	must(f.t, err)
	f.Base = base
	f.Over.DropThrough(f.seq)
	return out.bytes
}

func (f *testFile) check() {
	f.t.Helper()
	got := bytes.Repeat([]byte{0xff}, int(f.Size))
	must(f.t, f.store.Read(f.t.Context(), &f.Version, got, 0, storage.Demand, nil))
	if !bytes.Equal(got, f.want) {
		f.t.Fatalf("the content is wrong after %d changes", f.seq)
	}
}

func TestAFileReadsAsWrittenAcrossUploads(t *testing.T) {
	f := newTestFile(t)
	pick := rand.New(rand.NewPCG(1, 2))
	for range 100 {
		switch off, n := pick.Int64N(1<<20), 1+pick.Int64N(100<<10); pick.IntN(5) {
		case 0:
			f.publish()
		case 1:
			f.punch(off, n)
		default:
			f.write(off, n)
		}
		f.check()
	}
}

func TestAnEditUploadsOnlyItsChunks(t *testing.T) {
	f := newTestFile(t)
	for f.Size < 4<<20 {
		f.write(f.Size, 512<<10)
	}
	if sent := f.publish(); sent < f.Size {
		t.Errorf("the first upload sent %d bytes of %d", sent, f.Size)
	}
	f.write(2<<20, 10)
	if sent := f.publish(); sent == 0 || sent > f.Size/8 {
		t.Errorf("an edit of 10 bytes sent %d", sent)
	}
	f.check()
}

func TestASmallFileStaysInlineUntilItGrows(t *testing.T) {
	f := newTestFile(t)
	f.write(0, fabric.MaxInline)
	if sent := f.publish(); sent != 0 || !bytes.Equal(f.Base.Inline, f.want) {
		t.Errorf("sent %d bytes, and %d are inline", sent, len(f.Base.Inline))
	}
	f.write(f.Size, 1)
	if sent := f.publish(); sent < f.Size || f.Base.Inline != nil {
		t.Errorf("after growing: sent %d bytes, and %d are inline", sent, len(f.Base.Inline))
	}
	f.check()
}

func TestHolesSurviveAnUpload(t *testing.T) {
	f := newTestFile(t)
	f.write(2<<20, 100<<10)
	for _, when := range []string{"before", "after"} {
		if start, end := f.store.NextData(t.Context(), &f.Version, 0); start != 2<<20 || end != f.Size {
			t.Errorf("%s the upload, the data lies from %d to %d", when, start, end)
		}
		f.publish()
	}
}

func TestARefusedUploadCanBeRepeated(t *testing.T) {
	f := newTestFile(t)
	f.write(0, 500<<10)
	refusal := errors.New("refused")
	_, err := f.store.Cut(t.Context(), &f.Version, false, &testSink{hasher: f.store.hasher, refusal: refusal})
	if !errors.Is(err, refusal) {
		t.Errorf("got %v, want the refusal", err)
	}
	if sent := f.publish(); sent < f.Size {
		t.Errorf("the second upload sent %d bytes of %d", sent, f.Size)
	}
	f.check()
}
