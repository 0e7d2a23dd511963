package hubnode

import (
	"log/slog"
	"testing"

	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/hubbucket"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/mem"
)

func TestWrappedBucketsReleaseBodiesIfTheStoreDoes(t *testing.T) {
	for want, raw := range map[bool]storage.Bucket{true: &mem.Bucket{}, false: struct{ storage.Bucket }{&mem.Bucket{}}} {
		b := newCountingBucket(&hubbucket.Owned{Bucket: raw}, nil, slog.New(slog.DiscardHandler))
		if got := storage.ReleasesBodies(b); got != want {
			t.Errorf("over %T: %v", raw, got)
		}
	}
}
