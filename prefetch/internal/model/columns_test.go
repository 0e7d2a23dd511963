package model

import (
	"testing"

	"github.com/spokefs/spokefs/prefetch/internal/extent"
)

// The kernel reads ahead for whichever thread comes by, so the read may continue no run of that thread.
func TestReadAheadByAnotherThreadIsNotTakenForAWideColumn(t *testing.T) {
	b := newBench(Format, 1, 200)
	column := b.openTable(0, 20)[0]
	b.readRun(column, column.Len)
	ahead := extent.Range{Ino: column.Ino, Off: column.End(), Len: 64 << 10}
	if !b.readRun(ahead, ahead.Len).Probe {
		t.Error("the read is not put down to the narrow column")
	}
	wantUnits(t, b.wanted)
}

func TestARunThatGrowsBackwardsDoesNotReachTheColumnBefore(t *testing.T) {
	b := newBench(Format, 1, 200)
	column := b.openTable(0, 20)[0]
	b.readRun(column, 2*column.Len)
	wantUnits(t, b.wanted)
}

func TestTheReadOfAnIndexDoesNotCountAsAWideColumn(t *testing.T) {
	b := newBench(Format, 1, 121)
	columns, size := b.openTable(0, 20), b.File(0).Size
	members := b.model.(*containers).layouts[inoOf(0)].members
	members[len(members)-1].Len = size - 100 - members[len(members)-1].Off
	b.readRun(extent.Range{Ino: inoOf(0), Off: size - 128<<10, Len: 128 << 10}, 128<<10)
	var claim Claim
	for _, r := range columns[:minNarrowReads] {
		claim = b.readRun(r, r.Len)
	}
	if !claim.Striped {
		t.Error("the query is not taken to be selective")
	}
}
