package namespace

import (
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
)

// SnapshotHeader returns the inode that stands for a snapshot as a whole. It is in no directory, exists as long as the
// snapshot does, and was born when that was taken. So R on it lets a node use the snapshot until it is removed.
func SnapshotHeader(number uint16) fabric.Ino { return fabric.Ino(0).In(number) }

// liveSnapshot reads a snapshot that has not been dropped.
func liveSnapshot(v kv.View, number uint16) (Snapshot, bool) {
	s, ok := load(v, snapshotKey(number), (*reader).snapshot)
	s.Number = number
	return s, ok && !s.gone
}

func snapshotHeader(v kv.View, number uint16) (Inode, bool) {
	s, ok := liveSnapshot(v, number)
	if !ok {
		return Inode{}, false
	}
	return Inode{Attr: fabric.Attr{Ino: SnapshotHeader(number), Type: fabric.TypeFile, Nlink: 1, Btime: s.Taken, Iver: uint64(s.seq)}}, true
}
