package accesslog

import (
	"os"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric/admin"
)

func TestMarksGolden(t *testing.T) {
	golden, err := os.ReadFile("testdata/marks-v1.golden")
	must(t, err)
	simulate(t, func(w *world) {
		ctx, off := w.Context(), time.Now()
		must(w.T, w.store.MarkOn(ctx, "never-audited", off))
		must(w.T, w.store.MarkOff(ctx, "scans", off))
		time.Sleep(time.Hour)
		must(w.T, w.store.MarkOn(ctx, "scans", time.Now()))
		keys := ""
		for o, err := range w.store.Bucket.List(ctx, "", "") {
			must(w.T, err)
			keys += o.Key + "\n"
		}
		if keys != string(golden) {
			w.Errorf("the keys are:\n%s", keys)
		}
		_, gaps := w.export(admin.AccessQuery{Since: off.Add(20 * time.Minute), Until: off.Add(30 * time.Minute)})
		if len(gaps) != 1 || !gaps[0].Time.Equal(off) || !gaps[0].Until.Equal(off.Add(time.Hour)) || gaps[0].Portal != "scans" {
			w.Errorf("the gaps are %+v", gaps)
		}
	})
}
