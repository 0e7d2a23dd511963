package export

import (
	"context"
	"slices"
	"testing"

	"github.com/spokefs/spokefs/storage/plain"
)

// partStore records the sizes of the parts of one upload.
type partStore struct {
	plain.Store
	plain.Upload
	begun func()
	sizes []int
}

func (s *partStore) Begin(context.Context, plain.Header) (plain.Upload, error) {
	s.begun()
	return s, nil
}

func (s *partStore) Part(_ context.Context, _ int, _ int64, body []byte) error {
	s.sizes = append(s.sizes, len(body))
	return nil
}

func (*partStore) Sequential() bool               { return true }
func (*partStore) Complete(context.Context) error { return nil }

// Cloudflare R2 needs parts of one size.
func TestALargeFileShowsProgressFromItsStartAndHasEqualParts(t *testing.T) {
	var done int64
	f := &file{key: "large", progress: func(n int64) { done += n }}
	f.Size = 2*pieceSize + 100
	f.Content.Inline = make([]byte, f.Size)
	store := &partStore{begun: func() {
		if done != f.Size/2 {
			t.Errorf("%d of %d bytes are done after the first pass", done, f.Size)
		}
	}}
	err := (&bucket{store: store}).putInParts(t.Context(), f, "")
	if err != nil || done != f.Size || !slices.Equal(store.sizes, []int{pieceSize, pieceSize, 100}) {
		t.Errorf("%d of %d bytes are done, in parts of %v: %v", done, f.Size, store.sizes, err)
	}
}
