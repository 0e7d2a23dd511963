package fabric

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
