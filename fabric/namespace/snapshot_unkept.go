package namespace

import (
	"cmp"
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
)

// SnapshotsByAge returns the snapshots in the order in which they were taken, whatever the clock said.
func SnapshotsByAge(v kv.View) []Snapshot {
	return slices.SortedFunc(Snapshots(v), func(a, b Snapshot) int { return cmp.Compare(a.seq, b.seq) })
}

// Unkept returns the names of the snapshots that go if a schedule is set now, oldest first. That includes those that the
// schedule's first snapshot displaces. all must be sorted from old to new.
func Unkept(tiers []Tier, all []Snapshot, now fabric.Time) (names []string) {
	if slices.ContainsFunc(tiers, func(t Tier) bool { return t.Every < time.Minute || t.Keep == 0 }) {
		return nil // SetSchedule refuses it
	}
	ordered := append(slices.Clone(all), Snapshot{Taken: now, Auto: true})
	for i := range ordered { // a list from the admin API has no sequence numbers
		ordered[i].seq = uint32(i + 1)
	}
	take, drop := Due(tiers, ordered[:len(all)], now)
	if take {
		_, drop = Due(tiers, ordered, now)
	}
	for _, s := range all {
		if slices.Contains(drop, s.Name) {
			names = append(names, s.Name)
		}
	}
	return names
}
