package hub_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/hub/consensus/model"
	"github.com/spokefs/spokefs/fabric/namespace"
)

const year = 365 * 24 * time.Hour

func (w *world) wall() time.Time { return time.Now().Add(time.Duration(w.clockAhead.Load())) }

// wrongFor runs the hub with a wrong clock for a while.
func (w *world) wrongFor(ahead, length time.Duration) {
	w.clockAhead.Store(int64(ahead))
	time.Sleep(length)
	w.clockAhead.Store(0)
}

func (w *world) snapshots() []namespace.Snapshot {
	v, done := w.state.View()
	defer done()
	return slices.Collect(namespace.Snapshots(v))
}

func TestSnapshotsAndFileTimesFollowACorrectedClock(t *testing.T) {
	for _, ahead := range []time.Duration{year, -year} {
		run(t, model.Config{}, func(w *world) {
			if err := w.hub.SetSchedule(w.ctx, []namespace.Tier{{Every: time.Minute, Keep: 3}}); err != nil {
				t.Fatal(err)
			}
			time.Sleep(2 * time.Minute)
			w.wrongFor(ahead, 25*time.Second)
			time.Sleep(5 * time.Minute)
			all := w.snapshots()
			for _, s := range all {
				if age := time.Since(time.Unix(0, int64(s.Taken))); len(all) != 3 || age < 0 || age > 3*time.Minute {
					t.Errorf("after a clock %v ahead, one of %d snapshots is %v old", ahead, len(all), age)
				}
			}
			_, made := w.open("a", nil).make(fabric.RootIno, "f", false)
			if age := time.Since(time.Unix(0, int64(made.Attr.Mtime))); age.Abs() > time.Second || len(all) == 0 {
				t.Errorf("after a clock %v ahead, a new file is %v old", ahead, age)
			}
		})
	}
}

func TestStatusSaysWhyScheduledSnapshotsHaveStopped(t *testing.T) {
	run(t, model.Config{}, func(w *world) {
		for i := range namespace.MaxSnapshots {
			w.applyDirectly(&namespace.TakeSnapshot{Name: fmt.Sprint(i), Root: fabric.RootIno})
		}
		if err := w.hub.SetSchedule(w.ctx, []namespace.Tier{{Every: time.Hour, Keep: 3}}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2*time.Minute + 15*time.Second)
		if s := w.hub.Status(); s.SnapshotDelay < 2*time.Minute || s.SnapshotProblem != fabric.TooBig.Error() {
			t.Errorf("due for %v: %q", s.SnapshotDelay, s.SnapshotProblem)
		}
		if err := w.hub.DropSnapshot(w.ctx, "0"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if s := w.hub.Status(); s.SnapshotDelay != 0 {
			t.Errorf("still due for %v: %q", s.SnapshotDelay, s.SnapshotProblem)
		}
	})
}
