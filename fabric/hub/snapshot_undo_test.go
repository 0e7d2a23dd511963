package hub_test

import (
	"errors"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/hub/consensus/model"
	"github.com/spokefs/spokefs/fabric/namespace"
)

func (w *world) takeSnapshot(name string) error {
	return w.hub.TakeSnapshot(w.ctx, &namespace.TakeSnapshot{Name: name, Root: fabric.RootIno}, true)
}

func TestAnUndoSnapshotLastsADayWhateverTheClockSays(t *testing.T) {
	run(t, model.Config{}, func(w *world) {
		if err := errors.Join(w.takeSnapshot(namespace.UndoSnapshotName(time.Now(), 1)), w.takeSnapshot("undo-restore")); err != nil {
			t.Fatal(err)
		}
		w.wrongFor(year, 10*time.Minute)
		time.Sleep(23 * time.Hour)
		if all := w.snapshots(); len(all) != 2 {
			t.Errorf("within the day: %+v", all)
		}
		time.Sleep(2 * time.Hour)
		if all := w.snapshots(); len(all) != 1 || all[0].Name != "undo-restore" {
			t.Errorf("after the day: %+v", all)
		}
	})
}

func TestUndoSnapshotsLeaveRoomForOthers(t *testing.T) {
	run(t, model.Config{}, func(w *world) {
		for i := range uint32(namespace.MaxUndoSnapshots) {
			w.applyDirectly(&namespace.TakeSnapshot{Name: namespace.UndoSnapshotName(time.Now(), i+1), Root: fabric.RootIno})
		}
		undo, manual := w.takeSnapshot(namespace.UndoSnapshotName(time.Now(), 0)), w.takeSnapshot("manual")
		if !errors.Is(undo, fabric.TooBig) || manual != nil {
			t.Errorf("another undo snapshot: %v; a manual one: %v", undo, manual)
		}
	})
}
