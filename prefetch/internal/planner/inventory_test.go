package planner

import (
	"testing"
	"time"

	"github.com/spokefs/spokefs/internal/randperm"
)

func TestVisitsBeforeASurveyKeepTheirAge(t *testing.T) {
	const n = 1000
	w, files := newWorld(n, n*fileSize/10), randperm.Perm(0xc0ffee, n)
	for _, file := range files { // the survey ends only after the whole pass
		a := access(w.now.Add(50*time.Millisecond), file)
		w.Observe(&a)
	}
	w.settleDown()
	s := w.catalog.sets[0]
	if s.pace.weight > n/3 {
		t.Errorf("the visits of the last 50 s weigh %.0f, want about 280", s.pace.weight)
	}
	w.readAll(files[:50])
	if s.returns.habit != inEpochs {
		t.Errorf("the second pass is taken for habit %d, want epochs", s.returns.habit)
	}
}
