package chunk

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/spokefs/spokefs/internal/golden"
	"github.com/spokefs/spokefs/storage"
)

// weights returns n bytes of normally distributed numbers: bf16 for width 2, and fp32 for width 4.
func weights(seed uint64, n, width int) []byte {
	r := rand.New(rand.NewPCG(seed, 0))
	var p []byte
	for len(p) < n {
		var value [4]byte
		binary.LittleEndian.PutUint32(value[:], math.Float32bits(float32(0.02*r.NormFloat64())))
		p = append(p, value[4-width:]...)
	}
	return p[:n]
}

func mustVerify(t testing.TB, h *Hasher, b storage.Blob, want []byte) {
	t.Helper()
	if got, err := h.Verify(b, nil); err != nil || !bytes.Equal(got, want) {
		t.Fatalf("%d bytes in form %d: %v", len(want), b.Form, err)
	}
}

func TestWeightsShrinkAtAnyAlignment(t *testing.T) {
	h := New(testKey)
	for _, c := range []struct {
		width  int
		newest storage.Form
		most   float64
	}{{2, storage.Planes, 0.70}, {4, storage.Planes, 0.86}, {2, storage.Zstd, 0.80}, {4, storage.Zstd, 0.94}} {
		all := weights(1, 600_000, c.width)
		for skip := range 4 {
			for _, n := range []int{16 << 10, 70_001, planesBlock + 1, 2*planesBlock + 50_002} {
				raw := all[skip:][:n]
				b := h.SealDense(raw, nil, c.newest)
				if share := float64(len(b.Data)) / float64(n); b.Form != c.newest || share > c.most {
					t.Errorf("%+v, %d bytes from %d on: %.3f of them in form %d", c, n, skip, share, b.Form)
				}
				mustVerify(t, h, b, raw)
			}
		}
	}
}

func TestSealDenseIsNeverMuchWorseThanSeal(t *testing.T) {
	h, row := New(testKey), weights(2, 3000, 2)
	upcast := weights(3, 80_000, 4)
	for i := 0; i < len(upcast); i += 4 {
		upcast[i], upcast[i+1] = 0, 0
	}
	for name, raw := range map[string][]byte{
		"one byte": {1}, "short": row[:100], "text": text(1, 70_000), "noise": noise(1, 70_000), "zeros": make([]byte, storage.MaxRaw),
		"repeated noise": bytes.Repeat(noise(2, 10_000), 7), "repeated rows": bytes.Repeat(row, 20), "bf16 as fp32": upcast,
		"half zeros": append(weights(4, 40_000, 4), make([]byte, 40_000)...), "largest": weights(5, storage.MaxRaw, 2),
	} {
		for _, newest := range []storage.Form{storage.Zstd, storage.Planes} {
			plain, dense := h.Seal(storage.Chunk, raw, nil), h.SealDense(raw, make([]byte, 0, 100_000), newest)
			if dense.Ref != plain.Ref || dense.Form > newest || len(dense.Data) > len(plain.Data)*101/100 {
				t.Errorf("%s, up to form %d: %d bytes in form %d, and %d by Seal", name, newest, len(dense.Data), dense.Form, len(plain.Data))
			}
			mustVerify(t, h, dense, raw)
		}
	}
}

// planesSample has noise, one repeated byte and two skewed planes, and a length that the width does not divide.
func planesSample() []byte {
	raw := noise(6, 1203)
	for i := range raw {
		raw[i] = [4]byte{raw[i], 7, raw[i] & 3, raw[i] & (raw[i] >> 4)}[i%4]
	}
	return raw
}

// TestGoldenPlanes holds docs/internals/formats/planes.md.
func TestGoldenPlanes(t *testing.T) {
	h := New(testKey)
	twoBlocks := append(make([]byte, planesBlock), planesSample()...)
	for path, c := range map[string]struct {
		raw   []byte
		width int
	}{"testdata/planes2.bin": {twoBlocks, 2}, "testdata/planes4.bin": {planesSample(), 4}} {
		data := golden.File(t, path, appendPlanes(nil, c.raw, layout{width: c.width}))
		mustVerify(t, h, storage.Blob{Ref: h.Chunk(c.raw), Kind: storage.Chunk, Form: storage.Planes, Data: data}, c.raw)
	}
}

func TestPlanesHaveEveryWidthThByte(t *testing.T) {
	raw := []byte("0123456789abcdefghijklmnopqrstuvwxyz.")
	for width, want := range map[int]string{
		2: "\x02\x13\x00\x0002468acegikmoqsuwy.\x12\x00\x0013579bdfhjlnprtvxz",
		4: "\x04\x0a\x00\x00048cgkosw.\x09\x00\x00159dhlptx\x09\x00\x0026aeimquy\x09\x00\x0037bfjnrvz",
	} {
		if got := appendPlanes(nil, raw, layout{width: width}); string(got) != want {
			t.Errorf("width %d: %q", width, got)
		}
	}
}

func TestVerifyRefusesDamagedPlanes(t *testing.T) {
	h, raw := New(testKey), planesSample()
	good := appendPlanes(nil, raw, layout{width: 4})
	damaged := [][]byte{append(bytes.Clone(good), 0), appendPlanes(nil, raw, layout{4, [4]bool{true, true, true, true}})}
	for i := range good {
		flipped := bytes.Clone(good)
		flipped[i] ^= 0x81
		damaged = append(damaged, flipped, good[:i])
	}
	for i, data := range damaged {
		b := storage.Blob{Ref: h.Chunk(raw), Kind: storage.Chunk, Form: storage.Planes, Data: data}
		if got, err := h.Verify(b, nil); !errors.Is(err, storage.ErrCorrupt) && (i < 2 || !bytes.Equal(got, raw)) {
			t.Fatalf("case %d: %v", i, err)
		}
	}
}

// FuzzPlanes takes its input as coded planes, which must not harm the decoder, and as raw bytes, which must come back.
func FuzzPlanes(f *testing.F) {
	raw := planesSample()
	f.Add(raw, uint32(0))
	f.Add([]byte{1, 2, 3}, uint32(1))
	f.Add(appendPlanes(nil, raw, layout{width: 2}), uint32(len(raw)))
	f.Add(appendPlanes(nil, raw, layout{width: 4}), uint32(len(raw)))
	f.Fuzz(func(t *testing.T, data []byte, n uint32) {
		n %= 2 * planesBlock
		guarded := make([]byte, n+1)
		if _ = decodePlanes(guarded[:n], data); guarded[n] != 0 {
			t.Fatal("the decoder wrote beyond the chunk")
		}
		for _, width := range []int{2, 4} {
			got := make([]byte, len(data))
			if err := decodePlanes(got, appendPlanes(nil, data, layout{width: width})); err != nil || !bytes.Equal(got, data) {
				t.Fatalf("width %d: %v", width, err)
			}
		}
	})
}

// BenchmarkWeights reports the size and the cost of each form, for made-up weights or for the files that the pattern in
// SPOKEFS_WEIGHTS names.
func BenchmarkWeights(b *testing.B) {
	h, files := New(testKey), map[string][]byte{}
	paths, err := filepath.Glob(os.Getenv("SPOKEFS_WEIGHTS"))
	for _, path := range paths {
		if err == nil {
			files[filepath.Base(path)], err = os.ReadFile(path)
		}
	}
	if err != nil {
		b.Fatal(err)
	}
	if len(files) == 0 {
		files["bf16"], files["fp32"] = weights(1, 4<<20, 2), weights(1, 4<<20, 4)
	}
	for name, file := range files {
		chunks := cut(h.Cutter(Default()), file, whole)
		b.Run(name+"/plain", func(b *testing.B) {
			benchmarkForm(b, h, chunks, func(raw, dst []byte) storage.Blob { return h.Seal(storage.Chunk, raw, dst) })
		})
		for form, newest := range map[string]storage.Form{"/entropy": storage.Zstd, "/planes": storage.Planes} {
			b.Run(name+form, func(b *testing.B) {
				benchmarkForm(b, h, chunks, func(raw, dst []byte) storage.Blob { return h.SealDense(raw, dst, newest) })
			})
		}
	}
}

func benchmarkForm(b *testing.B, h *Hasher, chunks [][]byte, seal func(raw, dst []byte) storage.Blob) {
	var blobs []storage.Blob
	var size, stored int64
	for _, raw := range chunks {
		blob := seal(raw, nil)
		mustVerify(b, h, blob, raw)
		blobs, size, stored = append(blobs, blob), size+int64(len(raw)), stored+int64(len(blob.Data))
	}
	scratch := make([]byte, 0, 1<<20)
	b.Run("seal", func(b *testing.B) {
		b.SetBytes(size)
		for b.Loop() {
			for _, raw := range chunks {
				seal(raw, scratch)
			}
		}
		b.ReportMetric(float64(stored)/float64(size), "stored/raw")
	})
	b.Run("verify", func(b *testing.B) {
		b.SetBytes(size)
		for b.Loop() {
			for _, blob := range blobs {
				_, _ = h.Verify(blob, scratch)
			}
		}
	})
}
