package rights

import (
	"maps"
	"slices"

	"github.com/spokefs/spokefs/fabric"
)

// The inodes of a snapshot never change, so no change recalls them. The hub finds them here once the snapshot is gone.

// countInSnapshot notes that an inode or a read range was added to the table, or removed from it.
func (t *Table) countInSnapshot(ino fabric.Ino, change int) {
	number := ino.Snapshot()
	if number == 0 || number == fabric.SnapshotNames {
		return
	}
	t.inSnapshot[number] += change
	if t.inSnapshot[number] == 0 {
		delete(t.inSnapshot, number)
	}
}

// Snapshots returns the numbers of the snapshots on whose inodes nodes may have rights, in order.
func (t *Table) Snapshots() []uint16 { return slices.Sorted(maps.Keys(t.inSnapshot)) }

// InSnapshot returns the inodes of a snapshot on which nodes may have rights, in order. If there are any, it scans the table.
func (t *Table) InSnapshot(number uint16) (inos []fabric.Ino) {
	if t.inSnapshot[number] == 0 {
		return nil
	}
	for ino := range t.inodes { // order does not matter: sorted below
		if ino.Snapshot() == number {
			inos = append(inos, ino)
		}
	}
	for first, ranges := range t.ranges { // order does not matter: sorted below
		if first.Snapshot() == number {
			inos = append(inos, membersOf(ranges.all)...)
		}
	}
	slices.Sort(inos)
	return slices.Compact(inos)
}

// membersOf returns the inodes in any of the ranges, which begin at the same inode.
func membersOf(ranges []*readRange) (inos []fabric.Ino) {
	var seen [1 << maxRangeBits]bool
	for _, r := range ranges {
		for _, m := range r.members {
			if !seen[m.offset] {
				seen[m.offset] = true
				inos = append(inos, r.first+fabric.Ino(m.offset))
			}
		}
	}
	return inos
}
