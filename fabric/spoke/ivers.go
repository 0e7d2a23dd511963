package spoke

import "github.com/spokefs/spokefs/fabric"

// ivers remembers the newest version that the hub has told of each inode lately, whether or not its
// state is kept. Answers overtake each other: one with an older version is right for who asked, and must
// not be kept under a right that is held by the time it comes. Spoke.mu guards it.
type ivers struct{ seen recent[fabric.Ino, uint64] }

// newIvers has room for far more inodes than are told of while one answer is under way.
func newIvers() ivers { return ivers{recent[fabric.Ino, uint64]{limit: 64 << 10}} }

// current takes note of attributes, and says whether no newer ones were seen before.
func (v *ivers) current(a *fabric.Attr) bool {
	if a.Iver < v.newest(a.Ino) {
		return false
	}
	v.seen.put(a.Ino, a.Iver)
	return true
}

// newest is the newest version seen of an inode lately; 0 if none.
func (v *ivers) newest(ino fabric.Ino) uint64 { return v.seen.get(ino) }
