package ahead

import (
	"slices"
	"testing"

	"github.com/spokefs/spokefs/storage"
)

func TestLargeFetchesAreSplit(t *testing.T) {
	for _, c := range []struct{ chunks, parts int }{{0, 0}, {1, 1}, {95, 1}, {127, 2}, {128, 2}, {260, 4}, {5000, maxRequests}} {
		refs := make([]storage.Ref, c.chunks)
		for i := range refs {
			refs[i].Len = 64 << 10
			refs[i].Sum[0], refs[i].Sum[1] = byte(i), byte(i>>8)
		}
		if parts := split(refs); len(parts) != c.parts || !slices.Equal(slices.Concat(parts...), refs) {
			t.Errorf("%d chunks: %d parts, want %d with all chunks in order", c.chunks, len(parts), c.parts)
		}
	}
}
