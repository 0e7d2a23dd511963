package upgrade

import (
	"os"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/storage/disk"
)

func TestATrialCountsOnlyWatchedTime(t *testing.T) {
	for name, c := range map[string]struct {
		since    time.Duration
		obstacle error
		want     time.Duration
	}{
		"all nodes are new":     {LookEvery, nil, time.Hour + LookEvery},
		"the machine has slept": {48 * time.Hour, nil, time.Hour + 2*LookEvery},
		"no leader":             {LookEvery, fabric.Unavailable, time.Hour},
		"an old node is back":   {LookEvery, fabric.Unsupported, 0},
	} {
		if got := (trial{Passed: time.Hour}).after(c.since, c.obstacle).Passed; got != c.want {
			t.Errorf("%s: %v have passed, want %v", name, got, c.want)
		}
	}
}

func TestTheStoredTrial(t *testing.T) {
	golden, err := os.ReadFile("testdata/raise-v1.golden")
	if err != nil {
		t.Fatal(err)
	}
	dir, want := disk.NewMem(), trial{Version: 1, ClusterVersion: 15, Passed: time.Hour}
	if err := want.save(dir); err != nil {
		t.Fatal(err)
	}
	if text, err := disk.ReadFile(dir, trialFile); string(text) != string(golden) || loadTrial(dir, 15) != want {
		t.Errorf("stored as %q: %v", text, err)
	}
	if got := loadTrial(dir, 16); got != newTrial(16) {
		t.Errorf("the next release goes on with %+v", got)
	}
	for _, text := range []string{"", string(golden[:20]), `{"version":2,"cluster_version":15,"passed_ns":1}`} {
		if err := disk.WriteFile(dir, trialFile, []byte(text)); err != nil || loadTrial(dir, 15) != newTrial(15) {
			t.Errorf("%q is read as %+v: %v", text, loadTrial(dir, 15), err)
		}
	}
}
