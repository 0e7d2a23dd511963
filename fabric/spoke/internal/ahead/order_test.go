package ahead

import (
	"slices"
	"testing"

	"github.com/spokefs/spokefs/prefetch/engine"
)

func TestInterleavedStreamsAreFetchedFileByFile(t *testing.T) {
	ranges := []engine.Range{{Ino: 9}, {Ino: 3}, {Ino: 9, Off: 1}, {Ino: 5}, {Ino: 3, Off: 1}}
	if got, want := orderByFile(ranges), []int{0, 2, 1, 4, 3}; !slices.Equal(got, want) {
		t.Errorf("got the order %v, want %v", got, want)
	}
}
