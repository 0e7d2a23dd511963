package hub_test

import (
	"slices"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/hub/consensus/model"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
)

func TestTheScheduleTakesAndDropsSnapshots(t *testing.T) {
	run(t, model.Config{}, func(w *world) {
		if err := w.hub.SetSchedule(w.ctx, []namespace.Tier{{Every: time.Minute, Keep: 3}}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(10*time.Minute + 45*time.Second)
		v, done := w.state.View()
		defer done()
		minutes := map[int]bool{}
		for s := range namespace.Snapshots(v) {
			minutes[int(time.Unix(0, int64(s.Taken)).Sub(w.start).Minutes())] = true
		}
		if len(minutes) != 3 || !minutes[8] || !minutes[9] || !minutes[10] || namespace.Unswept(v) {
			t.Errorf("snapshots of minutes %v; unswept: %v", minutes, namespace.Unswept(v))
		}
	})
}

func TestAScheduledSnapshotRecallsNoWriter(t *testing.T) {
	run(t, model.Config{}, func(w *world) {
		saving := w.open("saving", func(rights.Recall) (rights.Ack, bool) { return rights.Ack{}, false })
		saving.make(fabric.RootIno, "checkpoint", true)
		if err := w.hub.SetSchedule(w.ctx, []namespace.Tier{{Every: time.Hour, Keep: 24}}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(11 * time.Second)
		v, done := w.state.View()
		defer done()
		if taken := slices.Collect(namespace.Snapshots(v)); len(taken) != 1 || saving.recalls() != 0 {
			t.Errorf("%d snapshots, after %d recalls", len(taken), saving.recalls())
		}
	})
}
