package delta

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/spokefs/spokefs/internal/golden"
	"github.com/spokefs/spokefs/storage"
)

func refOf(name byte, n int) storage.Ref { return storage.Ref{Sum: [32]byte{name}, Len: uint32(n)} }

func noise(n int) []byte {
	p := make([]byte, n)
	rand.NewChaCha8([32]byte{}).Read(p)
	return p
}

// changedEvery returns p with every so many bytes changed a little.
func changedEvery(p []byte, every int) []byte {
	r := rand.New(rand.NewPCG(1, 2))
	p = slices.Clone(p)
	for i := every - 1; i < len(p); i += every {
		p[i] += byte(1 + r.IntN(3))
	}
	return p
}

func encode(t testing.TB, old, raw []byte) storage.Blob {
	t.Helper()
	data, ok := Encode(nil, Base{{Ref: refOf(1, len(old)), Len: uint32(len(old))}}, old, raw, 3*len(raw)+100)
	if !ok {
		t.Fatal("Encode gave up")
	}
	return storage.Blob{Ref: refOf(2, len(raw)), Kind: storage.Chunk, Form: Form, Data: data}
}

func rebuild(b storage.Blob, old []byte) ([]byte, error) {
	_, changes, err := Parse(b)
	if err != nil {
		return nil, err
	}
	raw := slices.Clone(old)
	return raw, changes.Apply(raw)
}

func TestAChunkIsRebuiltAtAnyLengthAndDensity(t *testing.T) {
	for _, n := range []int{1, 7, 8, 9, 1000, blockSize - 1, blockSize, blockSize + 1, storage.MaxRaw} {
		for _, every := range []int{1, 2, 100, longGap, longGap + 1, 2*longGap + 1, n, n + 1} {
			old := noise(n)
			raw := changedEvery(old, every)
			got, err := rebuild(encode(t, old, raw), old)
			if err != nil || !bytes.Equal(got, raw) {
				t.Errorf("%d bytes with a change every %d: %v", n, every, err)
			}
			if changed := Changed(old, raw); changed != n/every {
				t.Errorf("%d bytes with a change every %d: counted %d", n, every, changed)
			}
		}
	}
}

func TestEncodeGivesUpAtItsLimit(t *testing.T) {
	old := noise(1 << 20)
	data, ok := Encode(nil, nil, old, make([]byte, len(old)), 1000)
	if ok || len(data) > 2*blockSize {
		t.Errorf("ok is %v after %d bytes", ok, len(data))
	}
}

func TestTheFormatStays(t *testing.T) {
	old := noise(blockSize + 300)
	raw := changedEvery(old, 700)
	b := encode(t, old, raw)
	b.Data = golden.File(t, "testdata/delta-v1.golden", b.Data)
	if got, err := rebuild(b, old); err != nil || !bytes.Equal(got, raw) {
		t.Errorf("the golden delta is not rebuilt: %v", err)
	}
}

func TestABaseMustFitItsChunkAndItsPieces(t *testing.T) {
	chunk, older := refOf(1, 100), refOf(2, 150)
	for name, base := range map[string]Base{
		"too short":        {{Ref: older, Len: 99}},
		"too long":         {{Ref: older, Len: 101}},
		"beyond its chunk": {{Ref: older, At: 51, Len: 100}},
		"an empty piece":   {{Ref: older, Len: 100}, {Ref: older}},
		"too many pieces":  append(slices.Repeat(Base{{Len: 1}}, MaxPieces), Piece{Len: 100 - MaxPieces}),
	} {
		if _, err := DecodeBases(base.Append(nil), []storage.Ref{chunk}); !errors.Is(err, storage.ErrCorrupt) {
			t.Errorf("%s: %v", name, err)
		}
	}
	refs, want := []storage.Ref{older, chunk}, Bases{chunk: {{Len: 10}, {Ref: older, At: 60, Len: 90}}}
	if got, err := DecodeBases(want.Append(nil, refs), refs); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("decoded %v, %v", got, err)
	}
}

func TestAnAssemblyYieldsOnlyCompleteBases(t *testing.T) {
	first, second, x, y := refOf(1, 4), refOf(2, 3), refOf(3, 3), refOf(4, 2)
	var a Assembly
	defer a.Free()
	a.Add(first, Base{{Len: 1}, {Ref: x, At: 1, Len: 2}, {Ref: y, Len: 1}})
	a.Add(second, Base{{Ref: x, Len: 3}})
	if got := a.Needed(); !slices.Equal(got, []storage.Ref{x, y}) {
		t.Errorf("needs %v", got)
	}
	a.Take(x, []byte("abc"))
	a.Take(x, []byte("abc"))
	if a.Bytes(first) != nil || string(a.Bytes(second)) != "abc" {
		t.Errorf("with one of two chunks: %q and %q", a.Bytes(first), a.Bytes(second))
	}
	a.Take(y, []byte("de"))
	if got := string(a.Bytes(first)); got != "\x00bcd" {
		t.Errorf("with both: %q", got)
	}
}

// FuzzRebuild checks that no delta makes its receiver panic, or is taken for anything but corrupt.
func FuzzRebuild(f *testing.F) {
	old := noise(5000)
	for _, every := range []int{1, 40, 300, 6000} {
		f.Add(encode(f, old, changedEvery(old, every)).Data)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		b := storage.Blob{Ref: refOf(2, len(old)), Kind: storage.Chunk, Form: Form, Data: data}
		base, changes, err := Parse(b)
		if err == nil {
			var a Assembly
			defer a.Free()
			a.Add(b.Ref, base)
			for _, ref := range a.Needed() {
				a.Take(ref, make([]byte, ref.Len))
			}
			err = changes.Apply(a.Bytes(b.Ref))
		}
		if err != nil && !errors.Is(err, storage.ErrCorrupt) {
			t.Error(err)
		}
	})
}

// BenchmarkDelta codes chunks in which one value in a hundred, or every value, has changed.
func BenchmarkDelta(b *testing.B) {
	old := noise(64 << 10)
	for _, every := range []int{200, 2} {
		raw := changedEvery(old, every)
		coded := encode(b, old, raw)
		b.Run(fmt.Sprint("encode/", every), func(b *testing.B) {
			b.SetBytes(int64(len(raw)))
			dst := make([]byte, 0, len(raw))
			for b.Loop() {
				Encode(dst, nil, old, raw, len(raw))
			}
		})
		b.Run(fmt.Sprint("apply/", every), func(b *testing.B) {
			b.SetBytes(int64(len(raw)))
			_, changes, _ := Parse(coded)
			for b.Loop() {
				changes.Apply(raw)
			}
		})
	}
}
