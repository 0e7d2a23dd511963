package chunk

import (
	"fmt"
	"testing"

	"github.com/zeebo/blake3"

	"github.com/spokefs/spokefs/storage"
)

// releasedDigest returns the chunk digest of the library with which earlier releases named their blobs.
func releasedDigest(t testing.TB, h *Hasher) func([]byte) [32]byte {
	other, err := blake3.NewKeyed(h.chunks[:])
	if err != nil {
		t.Fatal(err)
	}
	return func(p []byte) (sum [32]byte) {
		other.Reset()
		other.Write(p)
		other.Sum(sum[:0])
		return sum
	}
}

func TestDigestsAreThoseOfEarlierReleases(t *testing.T) {
	h, data := New(testKey), noise(1, storage.MaxRaw+8)
	want := releasedDigest(t, h)
	sizes := []int{1, 63, 64, 65, 1<<20 + 1, storage.MaxRaw - 1, storage.MaxRaw}
	for n := 1 << 10; n <= 130<<10; n += 1 << 10 { // each KiB is a leaf of the tree
		sizes = append(sizes, n-1, n, n+1)
	}
	for i, n := range sizes {
		p := data[i%8:][:n]
		if sum := want(p); h.Chunk(p).Sum != sum || h.Chunk(p[:n:n]).Sum != sum {
			t.Errorf("%d bytes have another digest", n)
		}
	}
}

func BenchmarkDigest(b *testing.B) {
	h := New(testKey)
	for _, n := range []int{200, 20_000, 73_000} {
		p := noise(1, n)
		for name, sum := range map[string]func([]byte) [32]byte{"ours": h.chunks.Sum, "released": releasedDigest(b, h)} {
			b.Run(fmt.Sprint(n, "/", name), func(b *testing.B) {
				b.SetBytes(int64(n))
				for b.Loop() {
					sum(p)
				}
			})
		}
	}
}
