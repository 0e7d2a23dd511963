package fabric

import "regexp"

// SnapshotDir is the reserved name under which every directory shows its snapshots: .snapshot/NAME is the directory as
// it was in the snapshot NAME. Listings omit it.
const SnapshotDir = ".snapshot"

// SnapshotNames is the Snapshot of the directories named SnapshotDir themselves.
const SnapshotNames uint16 = 1<<16 - 1

const snapshotShift = 48

// Snapshot returns the number of the snapshot in which an inode is seen, or 0 for the live tree.
func (i Ino) Snapshot() uint16 { return uint16(i >> snapshotShift) }

// In returns the number of the same inode in a snapshot.
func (i Ino) In(snapshot uint16) Ino { return i.Live() | Ino(snapshot)<<snapshotShift }

// Live returns the number of the same inode in the live tree.
func (i Ino) Live() Ino { return i & (1<<snapshotShift - 1) }

// ScheduledSnapshotName is the layout of the time in UTC that names a scheduled snapshot.
const ScheduledSnapshotName = "2006-01-02_15-04-05"

var automaticSnapshotName = regexp.MustCompile(`^(\d{4}(-\d\d){2}_\d\d(-\d\d){2}|undo-restore_[-_0-9a-f]{28}|export-[0-9a-f]{16})$`)

// IsAutomaticSnapshot reports whether a name is of the kind that a schedule, a restore or an export gives its snapshots.
func IsAutomaticSnapshot(name string) bool { return automaticSnapshotName.MatchString(name) }
