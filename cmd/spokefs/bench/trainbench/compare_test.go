package trainbench

import (
	"context"
	"errors"
	"math"
	"os"
	"strings"
	"testing"
)

func TestARunNeedsRoomForEachCopy(t *testing.T) {
	_, d := small(t, "reference") // it fits into the smallest cache
	for _, c := range []struct {
		rows     string
		imported bool
		copies   int64
	}{{"local", false, 1}, {"on", false, 2}, {"local off on", false, 3}, {"local on", true, 2}} {
		if got := (Config{Rows: strings.Fields(c.rows), Imported: c.imported}).spaceNeeded(d); got != c.copies*d.Bytes() {
			t.Errorf("%+v: %d bytes for a set of %d", c, got, d.Bytes())
		}
	}
	if err := checkTempSpace(math.MaxInt64); err == nil || !strings.Contains(err.Error(), "TMPDIR") {
		t.Errorf("more than any disk has: %v", err)
	}
}

func TestARunNeedsARow(t *testing.T) {
	job, _ := small(t, "reference")
	if _, err := Run(t.Context(), Config{Job: job, CacheShare: 1}); err == nil || !strings.Contains(err.Error(), "rows") {
		t.Errorf("got %v", err)
	}
}

func TestAnIncompleteDataSetIsRemoved(t *testing.T) {
	_, d := small(t, "reference")
	dir := t.TempDir()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	err := d.WriteTo(ctx, dir, nil)
	if left, _ := os.ReadDir(dir); !errors.Is(err, context.Canceled) || len(left) > 0 {
		t.Errorf("%v has left %v", err, left)
	}
}

func TestTheReportWarnsOfEpochsWithFewSteps(t *testing.T) {
	job, _ := small(t, "retinanet-b200")
	for steps, want := range map[int]bool{1: true, 16: true, 17: false} {
		var text strings.Builder
		r := Report{Job: &job, Rows: []Row{{Epochs: []Epoch{{Steps: steps, TotalSteps: steps}}}}}
		if err := r.WriteText(&text); err != nil || strings.Contains(text.String(), "too short") != want {
			t.Errorf("%d steps: %v\n%s", steps, err, &text)
		}
	}
}
