package locktable

import (
	"reflect"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
)

func posix(owner, start, end uint64, exclusive bool) fabric.Lock {
	return fabric.Lock{Kind: fabric.LockPosix, Owner: owner, Start: start, End: end, Exclusive: exclusive}
}

func take(t *testing.T, table *Table, ino fabric.Ino, l fabric.Lock, fileLost *atomic.Bool) (undo []namespace.Op) {
	t.Helper()
	o, err := table.Enter(t.Context(), Key{Ino: ino, Kind: l.Kind, Owner: l.Owner})
	if err != nil {
		t.Fatal(err)
	}
	defer table.Exit(o)
	return o.Took(ino, l, fileLost)
}

func TestUndoRestoresTheEarlierLocks(t *testing.T) {
	table := New()
	take(t, table, 7, posix(1, 10, 19, false), nil)
	got := take(t, table, 7, posix(1, 0, 29, true), nil)
	want := []namespace.Op{
		&namespace.Unlock{Ino: 7, Lock: posix(1, 0, 9, true)},
		&namespace.Lock{Ino: 7, Lock: posix(1, 10, 19, false)},
		&namespace.Unlock{Ino: 7, Lock: posix(1, 20, 29, true)},
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("undo is %+v, want %+v", got, want)
	}
}

func TestDeadlockOverThreeOwners(t *testing.T) {
	table := New()
	for owner := uint64(1); owner <= 3; owner++ {
		take(t, table, fabric.Ino(owner), posix(owner, 0, 0, true), nil)
	}
	first, err := table.AddWaiter(2, posix(1, 0, 0, true))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := table.AddWaiter(3, posix(2, 0, 0, true)); err != nil {
		t.Fatal(err)
	}
	if _, err := table.AddWaiter(1, posix(3, 0, 0, true)); fabric.CodeOf(err) != fabric.Loop {
		t.Errorf("closing the cycle: %v, want Loop", err)
	}
	table.RemoveWaiter(first)
	if _, err := table.AddWaiter(1, posix(3, 0, 0, true)); err != nil {
		t.Errorf("after the first waiter gave up: %v", err)
	}
}

func TestLoseFencesFilesAndNamesExclusiveLocks(t *testing.T) {
	table := New()
	var reader, writer atomic.Bool
	take(t, table, 7, posix(1, 0, 0, false), &reader)
	take(t, table, 8, posix(2, 0, 0, true), &writer)
	if got := table.Lose(); !slices.Equal(got, []fabric.Ino{8}) {
		t.Errorf("exclusively locked: %v, want inode 8", got)
	}
	if !table.IsLost() || !reader.Load() || !writer.Load() {
		t.Errorf("table lost %v, files fenced %v and %v; want all", table.IsLost(), reader.Load(), writer.Load())
	}
}
