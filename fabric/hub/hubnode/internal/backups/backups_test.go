package backups

import (
	"os"
	"slices"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric/hub/consensus"
	"github.com/spokefs/spokefs/storage/disk"
)

func TestBackupSchedule(t *testing.T) {
	t.Parallel()
	now := time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	for ages, want := range map[[2]time.Duration]time.Duration{
		{0, 0}: time.Minute, {4 * time.Minute, 0}: 4 * time.Minute, {9 * time.Hour, 50 * time.Minute}: 10 * time.Minute, {9 * time.Hour, 2 * time.Hour}: -time.Hour,
		{9 * time.Hour, -8 * time.Hour}: 0, {-8 * time.Hour, 50 * time.Minute}: 10 * time.Minute, // a clock was ahead
	} {
		if got := untilBackup(now.Add(-ages[0]), now.Add(-ages[1]), time.Hour, now); got != want {
			t.Errorf("backups of ages %v: next in %v, want %v", ages, got, want)
		}
	}
}

func TestLogPositionsGolden(t *testing.T) {
	t.Parallel()
	want, err := os.ReadFile("testdata/positions-v1.golden")
	if err != nil {
		t.Fatal(err)
	}
	saved, err := logPositions{Generation: 2, Newest: map[string]consensus.EntryID{"system": {Index: 7, Appended: 1e18}}}.source()
	if err != nil {
		t.Fatal(err)
	}
	if got, err := disk.ReadFile(saved.Dir, "v1"); err != nil || !slices.Equal(got, want) {
		t.Errorf("got %s, %v", got, err)
	}
}
