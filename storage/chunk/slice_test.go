package chunk

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/spokefs/spokefs/internal/golden"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/transfer/slicing"
)

func TestSlicesMatchTheDigestOfTheirChunk(t *testing.T) {
	h, source := New([32]byte{1}), rand.NewChaCha8([32]byte{})
	key, r := h.SliceKey(), rand.New(source)
	for _, size := range []int{1, 1024, 1025, 5000, 16 << 10, 17 << 10, 64 << 10, 64<<10 + 1, 200_000, storage.MaxRaw} {
		raw := make([]byte, size)
		source.Read(raw)
		ref := h.Chunk(raw)
		for _, wanted := range []slicing.Mask{
			1, slicing.MaskOf(ref, size-1, 1), slicing.MaskOf(ref, 0, size), slicing.Mask(r.Uint64()) | slicing.MaskOf(ref, r.IntN(size), 1),
		} {
			var want []byte
			for i, block := range slices.Collect(slices.Chunk(raw, slicing.BlockSize(ref))) {
				if wanted>>i&1 != 0 {
					want = append(want, block...)
				}
			}
			slice := key.Cut(ref, raw, wanted)
			if got, err := key.Verify(slice, wanted); err != nil || !bytes.Equal(got, want) {
				t.Fatalf("blocks %x of %d bytes: got %d bytes and %v", wanted, size, len(got), err)
			}
			flipped := slices.Clone(slice.Data)
			flipped[r.IntN(len(flipped))] ^= 1
			others := key.Cut(ref, raw, ^wanted).Data
			for i, bad := range [][]byte{flipped, slice.Data[:len(flipped)-1], append(slice.Data, 0), others, ref.Sum[:], nil} {
				if _, err := key.Verify(storage.Blob{Ref: ref, Data: bad}, wanted); !errors.Is(err, storage.ErrCorrupt) {
					t.Errorf("blocks %x of %d bytes, with damage %d: %v", wanted, size, i, err)
				}
			}
		}
	}
}

func TestSlicingFindsDamageAnywhereInAChunk(t *testing.T) {
	h, raw := New(testKey), text(1, 70_000)
	blob, wanted := h.Seal(storage.Chunk, raw, nil), slicing.Mask(1)
	if got, err := h.Slice(blob, wanted, nil); err != nil || !bytes.Equal(got.Data, h.SliceKey().Cut(blob.Ref, raw, wanted).Data) {
		t.Fatalf("an intact chunk gives %d bytes and %v", len(got.Data), err)
	}
	for name, damaged := range map[string][]byte{
		"in the slice": append([]byte{^raw[0]}, raw[1:]...),
		"beside it":    append(slices.Clone(raw[:len(raw)-1]), ^raw[len(raw)-1]),
		"too short":    raw[:100],
	} {
		blob.Form, blob.Data = storage.Raw, damaged
		if got, err := h.Slice(blob, wanted, nil); !errors.Is(err, storage.ErrCorrupt) || got.Ref != blob.Ref {
			t.Errorf("%s: got %v and %v", name, got.Ref, err)
		}
	}
}

func TestSliceFormat(t *testing.T) {
	h, raw := New([32]byte{1}), bytes.Repeat([]byte("slice"), 1500)
	golden.Format(t, "testdata/slice-v1.golden", h.SliceKey().Cut(h.Chunk(raw), raw, 1<<2|1<<7).Data)
}

func TestSlicesOfImportedObjects(t *testing.T) {
	const externalChunk = 1 << 20
	key, source := New([32]byte{1}).SliceKey(), rand.NewChaCha8([32]byte{})
	r, object := rand.New(source), make([]byte, 2*externalChunk+70_001)
	source.Read(object)
	for i := range 300 {
		start := i % 3 * externalChunk
		chunk := storage.Address{Index: uint32(i % 3)}.Ref(uint32(min(externalChunk, len(object)-start)))
		off := r.IntN(int(chunk.Len))
		n := min(1+r.IntN(1<<r.IntN(19)), int(chunk.Len)-off)
		var got []byte
		for span := range slicing.Spans(chunk, off, n) {
			at, ok := slicing.PieceOffset(span.Ref, int64(len(object)))
			if !ok || !slicing.IsPiece(span.Ref) {
				t.Fatalf("%+v is not in the object", span)
			}
			slice := key.Cut(span.Ref, object[at:][:span.Ref.Len], span.Mask())
			blocks, err := key.Verify(slice, span.Mask())
			if err != nil || len(blocks) >= span.Len+2048 {
				t.Fatalf("%+v: got %d bytes and %v", span, len(blocks), err)
			}
			got = append(got, blocks[span.Off%1024:][:span.Len]...)
			flipped, short, other := slice, slice, slice
			flipped.Data = slices.Clone(slice.Data)
			flipped.Data[r.IntN(len(slice.Data))] ^= 1
			short.Data = slice.Data[:r.IntN(len(slice.Data))]
			other.Ref.Sum[20] ^= 1
			for damage, bad := range []storage.Blob{flipped, short, other} {
				if _, err := key.Verify(bad, span.Mask()); !errors.Is(err, storage.ErrCorrupt) {
					t.Errorf("%+v, with damage %d: %v", span, damage, err)
				}
			}
		}
		if !bytes.Equal(got, object[start+off:][:n]) {
			t.Fatalf("wrong bytes for %d at %d", n, start+off)
		}
	}
}

func TestPieceFormat(t *testing.T) {
	raw := bytes.Repeat([]byte("piece"), 1500)
	for span := range slicing.Spans(storage.Address{Object: storage.ObjectID{7}, Index: 2}.Ref(uint32(len(raw))), 0, 1) {
		slice := New([32]byte{1}).SliceKey().Cut(span.Ref, raw, 1<<2|1<<7)
		golden.Format(t, "testdata/piece-v1.golden", append(span.Ref.Append(nil), slice.Data...))
	}
}
