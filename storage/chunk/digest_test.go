package chunk

import (
	"testing"

	"github.com/spokefs/spokefs/storage"
)

func TestDigestsDoNotDependOnTheCPU(t *testing.T) {
	wide, narrow := newDigester(testKey, false), newDigester(testKey, true)
	raw := text(1, storage.MaxRaw)
	for _, size := range []int{0, 1, 1024, 1025, 8 << 10, 17 << 10, 64<<10 + 1, storage.MaxRaw, 5000} {
		if a, b := wide.ref(raw[:size]), narrow.ref(raw[:size]); a != b || a.IsZero() != (size == 0) {
			t.Errorf("%d bytes: %v and %v", size, a, b)
		}
	}
}
