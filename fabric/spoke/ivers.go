package spoke

import "github.com/spokefs/spokefs/fabric"

// ivers remembers the newest version that the hub has told of each inode lately, whether or not its
// state is kept. Answers overtake each other: one with an older version is right for who asked, and must
// not be kept under a right that is held by the time it comes. Spoke.mu guards it.
type ivers struct {
	limit       int // inodes of a generation: far more than are told of while one answer is under way
	young, aged map[fabric.Ino]uint64
}

// current takes note of attributes, and says whether no newer ones were seen before.
func (v *ivers) current(a *fabric.Attr) bool {
	if a.Iver < v.newest(a.Ino) {
		return false
	}
	if v.young == nil || len(v.young) >= v.limit {
		v.young, v.aged = map[fabric.Ino]uint64{}, v.young
	}
	v.young[a.Ino] = a.Iver
	return true
}

// newest is the newest version seen of an inode lately; 0 if none.
func (v *ivers) newest(ino fabric.Ino) uint64 { return max(v.young[ino], v.aged[ino]) }
