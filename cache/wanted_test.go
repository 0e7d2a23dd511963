package cache

import (
	"slices"
	"testing"

	"github.com/spokefs/spokefs/internal/golden"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/disk"
)

func TestADataSetOutlastsCheckpointsAcrossRestarts(t *testing.T) {
	r, peer, blobs := spareRig(t)
	dir, dataSet := disk.NewMem(), blobs(0, 20)
	r.reopenInSite(dir, peer)
	if err := r.store.Fill(t.Context(), storage.Prefetch, dataSet); err != nil {
		t.Fatal(err)
	}
	for i := range 4 {
		checkpoint := blobs(100+15*i, 15)
		_, err := r.store.FillSpare(t.Context(), peer, checkpoint)
		if kept, taken := r.cached(dataSet), r.cached(checkpoint); err != nil || kept != len(dataSet) || taken != len(checkpoint) {
			t.Errorf("after %d restarts, %d blobs of the data set are left, and %d were taken: %v", i, kept, taken, err)
		}
		r.reopenInSite(dir, peer)
	}
}

func TestGoldenTableWithWantedRecords(t *testing.T) {
	r, peer, _ := spareRig(t)
	dir := disk.NewMem()
	r.reopenInSite(dir, peer)
	refs := add(r.store, 1, 5, 10_000)
	readAll(t, r.store, []storage.Ref{refs[0], refs[1], refs[3]})
	r.reopenInSite(dir, peer)
	table, length := content(t, dir, tableName(1)), uint32(recordLen(10_000))
	golden.Format(t, "testdata/table-v1-wanted.golden", table)
	if ranges := parseWanted(table); !slices.Equal(ranges, [][2]uint32{{0, length}, {3 * length, 3 * length}}) {
		t.Errorf("got %v", ranges)
	}
	readAll(t, r.store, refs)
}
