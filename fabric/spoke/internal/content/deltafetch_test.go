package content

import (
	"context"
	"testing"

	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/earlier"
	"github.com/spokefs/spokefs/storage"
)

// The shards of a data set have one size, so each is a candidate for the others.
func TestScatteredReadsOfEqualShardsCauseOneSearch(t *testing.T) {
	s := newTestFile(t).store
	searches := 0
	s.cfg.DeltasPay = func() (up, down bool) { return true, true }
	s.cfg.Go = func(search func(context.Context)) {
		searches++
		search(t.Context())
	}
	fetch := func(shard byte, bytes int64) {
		file := s.remember(&namespace.Content{Root: storage.Ref{Sum: [32]byte{1, shard}, Len: 100}, Size: 1 << 30})
		s.noteFetch(file, storage.ReadAhead, bytes)
	}
	for shard := range byte(100) {
		fetch(shard, 64<<10)
	}
	if searches != 1 {
		t.Errorf("%d searches for scattered reads", searches)
	}
	fetch(50, earlier.MinSize)
	fetch(50, earlier.MinSize)
	if searches != 2 {
		t.Errorf("%d searches after a shard has been fetched in earnest", searches)
	}
}
