package opentable

import (
	"encoding/hex"
	"io"
	"testing"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// The layout is that of docs/protocols/keeper.md, and the next process reuses the free slots.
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
