package planner

import (
	"fmt"
	"testing"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/prefetch/internal/format"
	"github.com/spokefs/spokefs/prefetch/internal/walk"
)

// A small table has four row groups, each with a narrow column after a wide one.
const smallTables, smallTable, tableGroup, tableColumn = 24, 1 << 20, 240 << 10, 8 << 10

// tableWorld is a directory of small tables.
type tableWorld struct {
	*world
	tables  fabric.Ino
	fetched map[fabric.Ino]int64
}

func newTableWorld() *tableWorld {
	w := &tableWorld{world: newWorld(0, 1<<30), tables: smallTables, fetched: map[fabric.Ino]int64{}}
	w.holding, w.effects = nil, w
	return w
}

func (w *tableWorld) Fetch(b *Batch) {
	for _, r := range b.Ranges {
		w.fetched[r.Ino] += r.Len
	}
	w.world.Fetch(b)
}

func (w *tableWorld) List(dir fabric.Ino) {
	var entries []walk.Entry
	for n := range w.tables {
		entries = append(entries, walk.Entry{Name: fmt.Sprintf("%02d.parquet", n), Ino: firstIno + n, Size: smallTable})
	}
	w.pending = append(w.pending, func() { w.Listed(dir, entries, true) })
}

func (w *tableWorld) Parse(ino fabric.Ino, kind prefetch.Kind, _ int64) {
	var members []format.Member
	for end := int64(tableGroup); end < smallTable; end += tableGroup {
		members = append(members, format.Member{Off: end - tableGroup, Len: tableGroup - tableColumn, Column: 1},
			format.Member{Off: end - tableColumn, Len: tableColumn, Column: 2})
	}
	w.pending = append(w.pending, func() { w.Parsed(ino, kind, members) })
}

// readTables reads the index of each of the first tables, and then the last bytes of each row group. It returns how much has been
// fetched of the next table.
func (w *tableWorld) readTables(bytes int64) int64 {
	const read = 4
	for n := range fabric.Ino(read) {
		do := func(op prefetch.Op, off, length int64) {
			w.Observe(&prefetch.Access{At: w.now, Op: op, Ino: firstIno + n, Parent: setDir, Kind: prefetch.Parquet,
				Off: off, Len: length, Size: smallTable, Hit: prefetch.Miss})
			w.settleDown()
		}
		do(prefetch.Open, 0, 0)
		do(prefetch.Read, smallTable-tableColumn, tableColumn)
		for end := int64(tableGroup); end < smallTable; end += tableGroup {
			do(prefetch.Read, end-bytes, bytes)
		}
	}
	return w.fetched[firstIno+read]
}

func TestAQueryOfSmallTablesGetsOnlyItsColumns(t *testing.T) {
	if got, want := newTableWorld().readTables(tableColumn), int64(5*tableColumn); got != want {
		t.Errorf("%d bytes of the next table are fetched, want its index and its narrow columns, which have %d", got, want)
	}
}

func TestAScanOfSmallTablesGetsThemWhole(t *testing.T) {
	if got := newTableWorld().readTables(tableGroup); got < smallTable {
		t.Errorf("only %d bytes of the next table are fetched", got)
	}
}

func TestASmallPartitionIsFetchedWhole(t *testing.T) {
	w := newTableWorld()
	w.tables = 8
	if got := w.readTables(tableColumn); got < smallTable {
		t.Errorf("only %d bytes of the next table are fetched", got)
	}
}
