package cache

import (
	"testing"

	"github.com/spokefs/spokefs/storage"
)

func TestAChunkReadAtAnotherPlaceCountsAsSharedOnce(t *testing.T) {
	s, ref := &sharing{}, storage.Ref{Sum: [32]byte{1, 2, 3, 4, 5, 6, 7, 8}, Len: 8}
	readAt := func(place uint64, want int64) {
		t.Helper()
		for _, off := range []int64{0, 4} {
			s.read(&Span{Ref: ref, Off: off, Len: int64(4), Place: place})
		}
		if got := s.total(); got != want {
			t.Errorf("after a read at place %d: %d bytes, want %d", place, got, want)
		}
	}
	readAt(1, 0)
	readAt(1, 0)
	readAt(2, 8)
	readAt(2, 8)
	s.forget(&ref)
	readAt(3, 8)
}
