package model

import (
	"fmt"
	"slices"
	"testing"

	"github.com/spokefs/spokefs/internal/randperm"
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/prefetch/internal/extent"
	"github.com/spokefs/spokefs/prefetch/internal/format"
	"github.com/spokefs/spokefs/prefetch/internal/walk"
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

func TestPiecesCoverAllRequestsOfTheKernelsReadAhead(t *testing.T) {
	const request = 64 << 10
	b := newBench(Format, 1, 200)
	columns := b.openTable(0, 20)
	b.readRun(columns[0], columns[0].Len)
	for i := range int64(2) {
		b.readRun(extent.Range{Ino: inoOf(0), Off: columns[0].End() + i*request, Len: request}, request)
	}
	var fetched extent.Set
	for _, piece := range b.pieces {
		fetched.Add(piece)
	}
	if next := columns[1]; fetched.GapFrom(next.Off) < next.End()+2*request {
		t.Errorf("the pieces %v lack what the kernel will ask for", fetched)
	}
}

// openSmallTable shows a read of the index of a loose file of one unit. It has four row groups, with columns of 4, 8 and 240 KiB.
func (b *bench) openSmallTable(file int32) (second []extent.Range) {
	b.kind, b.set.ID = prefetch.Parquet, 0
	parsed, off := Event{What: Parsed}, int64(0)
	for range 4 {
		second = append(second, extent.Range{Ino: inoOf(file), Off: off + 4<<10, Len: 8 << 10})
		for column, length := range []int64{4 << 10, 8 << 10, 240 << 10} {
			parsed.Members = append(parsed.Members, format.Member{Off: off, Len: length, Column: column + 1})
			off += length
		}
	}
	b.show(Event{What: Read, Run: extent.MinPage}, file, unitSize-extent.MinPage, extent.MinPage)
	b.show(parsed, file, 0, 0)
	return second
}

func TestAReadAtTheStartOfATableTellsNoColumn(t *testing.T) {
	b := newBench(Format, 1, 1)
	b.openSmallTable(0)
	if claim := b.readRun(extent.Range{Ino: inoOf(0), Len: 12 << 10}, 12<<10); !claim.Probe || len(b.pieces) > 0 {
		t.Errorf("the claim is %+v, and the pieces are %v", claim, b.pieces)
	}
}

func TestOnlyWaitsOfAScanCountForTheRestOfSmallTables(t *testing.T) {
	b := newBench(Format, 1, 1)
	column := b.openSmallTable(0)[0]
	b.readRun(column, column.Len)
	if !b.show(Event{What: Waited}, 0, column.Off, column.Len).Table {
		t.Error("a wait for a narrow column counts")
	}
	b.readRun(extent.Range{Ino: inoOf(0), Len: unitSize / 2}, unitSize/2)
	if b.show(Event{What: Waited}, 0, 0, unitSize/2).Table {
		t.Error("a wait for half of the file does not count")
	}
}

func TestCountingRowsGetsOnlyTheIndexesOfTheNextFiles(t *testing.T) {
	b, listed := newBench(Format, 20, 1), Event{What: Listed, Ino: 1, Complete: true}
	for n := range int32(20) {
		listed.Entries = append(listed.Entries, walk.Entry{Name: fmt.Sprintf("%02d.parquet", n), Ino: inoOf(n), Size: unitSize})
	}
	for n := range int32(3) {
		b.openSmallTable(n)
	}
	b.model.Observe(b, &listed)
	if want := randperm.Identity(3 + 3*filesGrowth); !slices.Equal(b.parsing, want) {
		t.Errorf("the model parses %v, want %v", b.parsing, want)
	}
	wantUnits(t, b.wanted)
}

func TestAQueryOfManyFilesKeepsTheLatestIndexes(t *testing.T) {
	b := newBench(Format, maxLayouts+1, 200)
	var columns []extent.Range
	for n := range int32(maxLayouts + 1) {
		columns = append(columns, b.openTable(n, 2)[0])
	}
	if r := columns[maxLayouts-1]; !b.readRun(r, r.Len).Probe {
		t.Error("the index of the last file but one is forgotten")
	}
}

func TestReadAheadThatOvertakesAnEarlierRequestIsNotTakenForAWideColumn(t *testing.T) {
	const request = 64 << 10
	b := newBench(Format, 1, 200)
	column := b.openTable(0, 20)[0]
	b.readRun(column, column.Len)
	b.readRun(extent.Range{Ino: column.Ino, Off: column.End() + request, Len: request}, request)
	wantUnits(t, b.wanted)
}
