package namespace

import (
	"slices"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/internal/golden"
)

func TestWaitsThatBeganInTheFutureStartAtTheCorrection(t *testing.T) {
	v, index := &kv.Mem{}, uint64(0)
	at := func(wall fabric.Time, op Op) {
		t.Helper()
		index++
		if res := Apply(v, index, Command{Wall: wall, Ops: []Op{op}}); res.Ops[0].Code != fabric.OK {
			t.Fatalf("%T: %v", op, res.Ops[0].Code)
		}
	}
	at(10, &Init{Info: Info{ID: 1, Name: "n", History: 1, Chunking: Chunking{Algorithm: 1}}, Mode: 0o777})
	at(20, &PackBegin{Key: "early"})
	at(9000, &PackBegin{Key: "late"})
	at(9000, &MarkBegin{})
	at(9000, &Saved{Oldest: 8000})
	at(30, &CorrectClock{To: 30})
	at(40, &CorrectClock{To: 50}) // it sets no time forward

	packs := slices.Collect(Packs(v))
	late, _ := FindPack(v, "late")
	if packs[0].Since != 20 || packs[1].Since != 30 || late.Since != 30 || GetCollection(v).Since != 30 {
		t.Errorf("packs %+v, collection %+v", packs, GetCollection(v))
	}
	if clock := GetClock(v); clock.Now != 40 || clock.CorrectedBy != 6 || OldestBackup(v) != KeepAll {
		t.Errorf("%+v; the oldest backup is from %d", clock, OldestBackup(v))
	}
	record, _ := v.Get([]byte{keyCorrection})
	golden.Format(t, "testdata/correction-v1.golden", record)
}

func TestANewScheduleDisplacesTheSnapshotThatWasTakenFirst(t *testing.T) {
	const hour = fabric.Time(time.Hour)
	all := []Snapshot{{Name: "clock ahead", Taken: 900 * hour, Auto: true, seq: 7}, {Name: "later", Taken: 2 * hour, Auto: true, seq: 8}}
	if got := Unkept([]Tier{{Every: time.Hour, Keep: 2}}, all, 3*hour); !slices.Equal(got, []string{"clock ahead"}) {
		t.Errorf("it removes %q", got)
	}
}
