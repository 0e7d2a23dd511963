package diskspace

import (
	"testing"

	"github.com/spokefs/spokefs/fabric/hub"
)

func TestADiskFillsAndEmpties(t *testing.T) {
	var w Watcher
	for _, step := range []struct {
		freeMiB int64
		want    hub.Space
		warns   bool
	}{
		{2048, hub.SpaceEnough, false}, {2047, hub.SpaceEnough, true}, {512, hub.SpaceEnough, true}, {511, hub.SpaceShort, true},
		{95, hub.SpaceExhausted, true}, {767, hub.SpaceShort, true}, {768, hub.SpaceEnough, true}, {640, hub.SpaceEnough, true},
		{2048, hub.SpaceEnough, false},
	} {
		w.last.Store(new(w.reading().next(1<<40, step.freeMiB<<20)))
		if w.Space() != step.want || w.Low() != step.warns || (w.Problem() != "") != step.warns {
			t.Errorf("%+v: level %d, %q", step, w.Space(), w.Problem())
		}
	}
}
