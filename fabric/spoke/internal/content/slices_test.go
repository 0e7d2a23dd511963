package content

import (
	"context"
	"iter"
	"testing"

	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/transfer"
	"github.com/spokefs/spokefs/storage/transfer/slicing"
)

// refusingHub answers each blob of a fetch with one error.
type refusingHub struct {
	transfer.Blobs
	err error
}

func (h refusingHub) Fetch(_ context.Context, _ transfer.Request, refs []storage.Ref) iter.Seq2[storage.Blob, error] {
	return func(yield func(storage.Blob, error) bool) {
		for _, ref := range refs {
			if !yield(storage.Blob{Ref: ref}, h.err) {
				return
			}
		}
	}
}

func TestARefusedSliceIsLeftToTheReader(t *testing.T) {
	wanted := slicing.Wanted{}
	for span := range slicing.Spans(storage.Address{}.Ref(1<<20), 0, 1) {
		wanted[span.Ref] = span.Mask()
	}
	for _, refusal := range []error{storage.ErrInvalid, storage.ErrChanged, storage.ErrUnavailable} {
		s := newTestFile(t).store
		s.cache.SetBlobs(refusingHub{err: refusal})
		if err := s.FillSlices(t.Context(), storage.Prefetch, wanted); err != nil {
			t.Errorf("%v: %v", refusal, err)
		}
	}
}
