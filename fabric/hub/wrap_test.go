package hub_test

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/hub/consensus/model"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
)

// cacheRemovedSnapshot takes a snapshot of many files, gives a node rights on all of them, and drops it.
func cacheRemovedSnapshot(w *world, reader *node, files int) (cached []fabric.Ino) {
	w.t.Helper()
	cached = []fabric.Ino{fabric.RootIno.In(1)}
	for i := range files {
		_, res := reader.make(fabric.RootIno, fmt.Sprint(i), false)
		cached = append(cached, res.Attr.Ino.In(1))
	}
	if err := w.hub.TakeSnapshot(w.ctx, &namespace.TakeSnapshot{Name: "old", Root: fabric.RootIno}, false); err != nil {
		w.t.Fatal(err)
	}
	for i, ino := range cached {
		want := rights.R
		if i == 0 {
			want = rights.D
		}
		if got, _, err := reader.acquire(ino, want); err != nil || got != want {
			w.t.Fatal(got, err)
		}
	}
	if err := w.hub.DropSnapshot(w.ctx, "old"); err != nil {
		w.t.Fatal(err)
	}
	if reader.recalls() != 0 {
		w.t.Fatal("open files do not stay readable")
	}
	return cached
}

// applyDirectly changes the state without the log.
func (w *world) applyDirectly(op namespace.Op) namespace.OpResult {
	w.state.mu.Lock()
	defer w.state.mu.Unlock()
	res := namespace.Apply(&w.state.kv, 0, namespace.Command{Wall: 1, Ops: []namespace.Op{op}})
	if len(res.Ops) != 1 || res.Ops[0].Code != fabric.OK {
		w.t.Fatalf("%T: %+v", op, res)
	}
	return res.Ops[0]
}

func (n *node) recalled() map[fabric.Ino]bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	all := map[fabric.Ino]bool{}
	for _, r := range n.seen {
		all[r.Ino] = all[r.Ino] || r.Kind == rights.Take
	}
	return all
}

func TestRightsEndBeforeASnapshotsNumberIsUsedAgain(t *testing.T) {
	run(t, model.Config{}, func(w *world) {
		reader := w.open("reader", nil)
		cached := cacheRemovedSnapshot(w, reader, 1200) // so many that some are in read ranges
		for range fabric.SnapshotNames - 2 {
			w.applyDirectly(&namespace.TakeSnapshot{Name: "between", Root: fabric.RootIno})
			w.applyDirectly(&namespace.DropSnapshot{Name: "between"})
		}
		if err := w.hub.TakeSnapshot(w.ctx, &namespace.TakeSnapshot{Name: "new", Root: fabric.RootIno}, false); err != nil {
			t.Fatal(err)
		}
		recalled := reader.recalled()
		for _, ino := range cached {
			if !recalled[ino] {
				t.Fatalf("inode %#x of the old snapshot is still cached", uint64(ino))
			}
		}
		if _, root, err := reader.acquire(cached[0], rights.R); err != nil || root.Ino != cached[0] {
			t.Errorf("the new snapshot has another number: %v", err)
		}
	})
}

func TestRightsInARemovedSnapshotEndAfterADay(t *testing.T) {
	run(t, model.Config{}, func(w *world) {
		reader := w.open("reader", nil)
		cached := cacheRemovedSnapshot(w, reader, 2)
		for range (24*time.Hour + time.Minute) / (10 * time.Second) {
			time.Sleep(10 * time.Second)
			if _, err := reader.Renew(w.ctx, 1, nil); err != nil {
				t.Fatal(err)
			}
		}
		if got := reader.recalled(); len(got) != len(cached) {
			t.Errorf("recalled %v of %v", got, cached)
		}
	})
}

func TestASessionEndsBeforeItsSequenceNumbersWrap(t *testing.T) {
	run(t, model.Config{}, func(w *world) {
		a := w.open("a", nil)
		a.seqs[0] = math.MaxUint32 - 1<<20
		w.state.mu.Lock()
		slot := append(append([]byte{'q'}, a.ticket.Session[:]...), 0, 0)
		w.state.kv.Set(slot, binary.BigEndian.AppendUint32(nil, a.seqs[0]))
		w.state.mu.Unlock()
		a.make(fabric.RootIno, "f", false)
		for range 10 {
			time.Sleep(5 * time.Second)
			if _, err := a.Renew(w.ctx, 1, nil); errors.Is(err, fabric.Fenced) {
				return
			}
		}
		t.Error("the session goes on")
	})
}
