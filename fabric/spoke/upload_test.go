package spoke_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke"
	"github.com/spokefs/spokefs/internal/testenv"
	"github.com/spokefs/spokefs/storage"
)

// smallBatches makes files of a few megabytes go through the whole upload pipeline.
var smallBatches = spoke.Config{UploadBatch: 200 << 10, UploadWindow: 1 << 20}

// mirrored is an open file and the bytes that it must have.
type mirrored struct {
	t    *testing.T
	fs   fabric.FS
	file fabric.File
	want []byte
}

func newMirrored(t *testing.T, s *local.Spoke) *mirrored {
	fs := s.Portal("main").As(fabric.Root())
	return &mirrored{t: t, fs: fs, file: must[fabric.File](t)(fs.Open(t.Context(), makeFile(t, fs, "f", ""), fabric.OpenWrite))}
}

func (m *mirrored) write(p []byte, off int) {
	if _, _, err := m.file.WriteAt(m.t.Context(), p, int64(off)); err != nil {
		m.t.Fatal(err)
	}
	m.want = append(m.want, make([]byte, max(0, off+len(p)-len(m.want)))...)
	copy(m.want[off:], p)
}

func (m *mirrored) truncate(size int) {
	must[fabric.Change](m.t)(m.fs.SetAttr(m.t.Context(), m.file.Ino(), fabric.SetAttr{Set: fabric.SetSize, Size: int64(size)}))
	m.want = append(m.want, make([]byte, max(0, size-len(m.want)))...)[:size]
}

// check reads the file at another site.
func (m *mirrored) check(other *local.Spoke) {
	m.t.Helper()
	f := must[fabric.File](m.t)(other.Portal("main").As(fabric.Root()).Open(m.t.Context(), m.file.Ino(), fabric.OpenRead))
	defer f.Close(m.t.Context())
	got := make([]byte, len(m.want)+1)
	if n, err := f.ReadAt(m.t.Context(), got, 0); err != nil || !bytes.Equal(got[:n], m.want) {
		m.t.Fatalf("read %d of %d bytes, equal %v: %v", n, len(m.want), bytes.Equal(got[:n], m.want), err)
	}
}

// mixedBytes returns noise, text or zeros.
func mixedBytes(r *rand.Rand, n int) []byte {
	p := make([]byte, n)
	switch r.IntN(5) {
	case 0:
	case 1:
		copy(p, bytes.Repeat(fmt.Appendln(nil, "line", r.Int()), n/16))
	default:
		rand.NewChaCha8([32]byte{byte(r.Int()), byte(r.Int()), byte(r.Int())}).Read(p)
	}
	return p
}

// Mostly appends, with everything else that can happen to a file while a flush follows it.
func TestChangesDuringAnUpload(t *testing.T) {
	testenv.Long(t)
	seeds := uint64(8)
	if testing.Short() {
		seeds = 2
	}
	for seed := range seeds {
		synctest.Test(t, func(t *testing.T) {
			h, r := local.NewHub(t), rand.New(rand.NewPCG(seed, 1))
			h.Bucket.Latency = 30 * time.Millisecond
			m, other := newMirrored(t, h.Volatile("a", smallBatches)), h.Volatile("b", spoke.Config{})
			for range 120 {
				switch n := r.IntN(40); {
				case n == 0:
					m.truncate(max(0, len(m.want)+r.IntN(3<<20)-2<<20))
				case n <= 2:
					m.write(mixedBytes(r, 1+r.IntN(100<<10)), r.IntN(len(m.want)+1))
				case n == 3:
					m.write(mixedBytes(r, 1+r.IntN(100<<10)), len(m.want)+r.IntN(1<<20))
				case n == 4:
					m.check(other)
				case n == 5:
					if err := m.file.Sync(t.Context()); err != nil {
						t.Fatal(err)
					}
				default:
					m.write(mixedBytes(r, 1+r.IntN(300<<10)), len(m.want))
				}
				<-time.After(time.Duration(r.IntN(8)) * time.Millisecond)
			}
			m.check(other)
		})
	}
}

// A file has the same chunks however its upload was divided, so a copy that is uploaded in one piece adds nothing to the bucket.
func TestAFollowedFileDeduplicates(t *testing.T) {
	for name, writer := range map[string]struct {
		piece int
		pause time.Duration
	}{
		"the writer stays ahead": {256 << 10, 2001 * time.Microsecond}, // it never wakes together with the upload
		"the upload catches up":  {4 << 20, time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h, data := local.NewHub(t), make([]byte, 12<<20)
				h.Bucket.Latency = 30 * time.Millisecond
				rand.NewChaCha8([32]byte{}).Read(data)
				m := newMirrored(t, h.Volatile("a", smallBatches))
				for off := 0; off < len(data); off += writer.piece {
					<-time.After(writer.pause)
					m.write(data[off:][:writer.piece], off)
				}
				if stored := bucketBytes(t, h); stored == 0 {
					t.Error("nothing was uploaded while the file was being written")
				}
				// This spoke flushes only at the sync. An earlier flush would store the last chunk and the manifest of a shorter file.
				other := h.Volatile("b", spoke.Config{UploadBatch: len(data)})
				m.check(other)
				before := bucketBytes(t, h)
				makeFile(t, other.Portal("main").As(fabric.Root()), "second", string(data))
				if added := bucketBytes(t, h) - before; added > 0 || before > int64(len(data))*102/100 {
					t.Errorf("%d bytes took %d in the bucket, and %d more for a copy", len(data), before, added)
				}
			})
		})
	}
}

func bucketBytes(t *testing.T, h *local.Hub) (n int64) {
	for o, err := range h.Bucket.List(t.Context(), "", "") {
		n += must[storage.Object](t)(o, err).Size
	}
	return n
}
