package opentable

import (
	"encoding/hex"
	"io"
	"slices"
	"testing"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// The layout is that of docs/internals/protocols/keeper.md, and the next process reuses the free slots.
func TestLayout(t *testing.T) {
	table, err := New()
	must(t, err)
	defer table.File().Close()
	closed, open := &Entry{Handle: 1, Ino: 2}, &Entry{Handle: 1<<44 | 3, Ino: 4, UID: 5, GID: 6, Flags: Read | Write | Direct}
	must(t, table.Add(closed))
	must(t, table.Add(open))
	must(t, table.Mark(open, Locked|Lost, true))
	must(t, table.Mark(open, Lost, false))
	must(t, table.Remove(closed))

	const want = "0000000000000000000000000000000000000000000000000000000000000000" +
		"0300000000100000" + "0400000000000000" + "05000000" + "06000000" + "0f000000" + "00000000"
	if p, _ := io.ReadAll(table.File()); hex.EncodeToString(p) != want {
		t.Errorf("the table is %x", p)
	}
	next, entries, err := Load(table.File())
	if err != nil || len(entries) != 1 || *entries[0] != *open {
		t.Fatalf("loaded %v, %v", entries, err)
	}
	later := &Entry{Handle: 9}
	if must(t, next.Add(later)); later.slot != closed.slot {
		t.Errorf("slot %d was used", later.slot)
	}
}

func TestLocksPassToOneProcess(t *testing.T) {
	table, err := New()
	must(t, err)
	defer table.File().Close()
	e := &Entry{Handle: 3, Flags: Locked | Exclusive}
	locks := []Lock{{Flock: true, Exclusive: true, End: 1<<64 - 1, Owner: 7, PID: 8}}
	must(t, table.Add(e))
	must(t, table.AddLocks(e, locks))

	const want = "0300000000000000" + "0000000000000000" + "0000000000000000" + "28000000" + "00000000" +
		"0000000000000000" + "0300000000000000" + "0700000000000000" + "07000000" + "08000000" +
		"0000000000000000" + "0000000000000000" + "ffffffffffffffff" + "0000000000000000"
	if p, _ := io.ReadAll(table.File()); hex.EncodeToString(p) != want {
		t.Errorf("the table is %x", p)
	}
	for _, want := range [][]Lock{locks, nil} {
		next, entries, err := Load(table.File())
		must(t, err)
		if len(entries) != 1 || !slices.Equal(next.Locks(e), want) {
			t.Errorf("loaded %v with the locks %v, want %v", entries, next.Locks(e), want)
		}
	}
}

func TestNodesAndNoOpenPassToAllLaterProcesses(t *testing.T) {
	table, err := New()
	must(t, err)
	defer table.File().Close()
	must(t, table.AddNode(1<<48|65))
	must(t, table.AddNode(1<<48|127))
	must(t, table.SetNoOpen())

	const want = "0000000000000000" + "4000000000000100" + "0000000000000000" + "00010000" + "00000000" +
		"0000000000000000" + "0000000000000000" + "0000000000000000" + "00020000" + "00000000"
	if p, _ := io.ReadAll(table.File()); hex.EncodeToString(p) != want {
		t.Errorf("the table is %x", p)
	}
	for files := range 3 {
		next, entries, err := Load(table.File())
		must(t, err)
		if len(entries) != files || !next.HadNoOpen() || !slices.Equal(next.Groups(), []uint64{1<<48 | 64}) {
			t.Errorf("loaded %v, no-open %v, and the groups %x", entries, next.HadNoOpen(), next.Groups())
		}
		must(t, next.Add(&Entry{Handle: 1}))
	}
}
