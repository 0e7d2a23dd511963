package namespace

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
)

// TestSchedule lets ten days go by, with the hub off for two of them.
func TestSchedule(t *testing.T) {
	tiers := []Tier{{Every: 24 * time.Hour, Keep: 4}, {Every: time.Hour, Keep: 3}}
	all := []Snapshot{{Name: "by hand"}}
	start := time.Date(2026, 1, 1, 0, 30, 0, 0, time.UTC)
	taken := 0
	for at := start; at.Before(start.AddDate(0, 0, 10)); at = at.Add(10 * time.Minute) {
		if day := at.Day(); day == 5 || day == 6 {
			continue
		}
		take, drop := Due(tiers, all, fabric.Time(at.UnixNano()))
		if take {
			taken++
			all = append(all, Snapshot{Name: at.Format("02T15:04"), Auto: true, Taken: fabric.Time(at.UnixNano())})
		}
		all = slices.DeleteFunc(all, func(s Snapshot) bool { return slices.Contains(drop, s.Name) })
	}
	var names []string
	for _, s := range all {
		names = append(names, s.Name)
	}
	want := "[by hand 08T00:00 09T00:00 10T00:00 10T22:00 10T23:00 11T00:00]"
	if got := fmt.Sprint(names); got != want || taken != 8*24+1 {
		t.Errorf("%d taken, left are\n%s, not\n%s", taken, got, want)
	}
	if take, drop := Due(nil, all, 1<<62); take || drop != nil {
		t.Error("without a schedule something is due")
	}
}
