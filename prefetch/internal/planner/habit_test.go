package planner

import (
	"testing"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/prefetch/internal/detect"
)

func TestOnlyShardsShowAnEpochAfterFourFiles(t *testing.T) {
	for _, c := range []struct {
		kind  prefetch.Kind
		files int
		want  bool
	}{{prefetch.Parquet, 8, true}, {prefetch.Tar, 32, true}, {prefetch.Tar, 100, false}, {prefetch.Safetensors, 8, false}} {
		w := newWorld(0, 1<<30)
		s := w.catalog.newSet(detect.Candidate{Root: setDir, Kind: c.kind}, c.files)
		for ino := firstIno; len(s.files) < c.files; ino++ {
			w.catalog.addFile(s, fabric.Ino(ino), 30<<20, c.kind)
		}
		for file := range int32(4) {
			s.epochs.Visit(file)
		}
		if s.confident() != c.want {
			t.Errorf("%+v: got the opposite", c)
		}
	}
}
