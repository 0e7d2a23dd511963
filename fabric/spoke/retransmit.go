package spoke

import (
	"context"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// requestKey is one op of a marked request (A34): a CREATE has a Make and a SetAttr.
type requestKey struct {
	key     [16]byte
	setAttr bool
}

// mayBeRetransmissionLocked takes note of an op, and says whether its request may have come before. Then it must not be a step:
// the hub has the first answer, if there is one. mu is held.
func (s *Spoke) mayBeRetransmissionLocked(op namespace.Op) bool {
	key, marked := namespace.RequestOf(op)
	if !marked {
		return false
	}
	_, setAttr := op.(*namespace.SetAttr)
	r := requestKey{key, setAttr}
	if s.requests.get(r) {
		return true
	}
	s.requests.put(r, true)
	// What an earlier process was asked is not known, but none of it can name an inode that this one made.
	return s.deps.Boot().Sub(s.began) < namespace.RequestLife && !slices.ContainsFunc(namespace.Subjects(op), func(ino fabric.Ino) bool {
		n := s.meta.inodes[ino]
		return n != nil && (n.createdHere || n.private)
	})
}

// setAttrRetransmitted answers a guarded SetAttr whose guard does not hold: its own first effect may have moved
// the ctime, and the hub knows whether it was carried out (A34).
func (v *view) setAttrRetransmitted(ctx context.Context, ino fabric.Ino, set fabric.SetAttr) (ch fabric.Change, err error) {
	set.Set &^= fabric.SetSize // that is never the hub's to do
	r, err := v.s.runAtHub(ctx, &namespace.SetAttr{Ino: ino, Set: set, Who: v.who}, v.who.From)
	return fabric.Change{Before: r.Before, After: r.Attr}, err
}
