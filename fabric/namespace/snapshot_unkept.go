package namespace

import (
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric"
)

// Unkept returns the names of the snapshots that go if a schedule is set now, oldest first. That includes those that the
// schedule's first snapshot displaces. all must be sorted from old to new.
func Unkept(tiers []Tier, all []Snapshot, now fabric.Time) (names []string) {
	if slices.ContainsFunc(tiers, func(t Tier) bool { return t.Every < time.Minute || t.Keep == 0 }) {
		return nil // SetSchedule refuses it
	}
	take, drop := Due(tiers, all, now)
	if take {
		_, drop = Due(tiers, append(slices.Clone(all), Snapshot{Taken: now, Auto: true}), now)
	}
	for _, s := range all {
		if slices.Contains(drop, s.Name) {
			names = append(names, s.Name)
		}
	}
	return names
}
