package spoke

import (
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// allowed is what the hub has last said of this spoke's grant.
type allowed struct {
	namespace.Limits
	readOnly bool
}

// Limit tells the spoke what its grant is now, so that it acknowledges nothing that the hub will refuse (A51).
// It holds for open files too.
func (s *Spoke) Limit(l namespace.Limits, readOnly bool) { s.allowed.Store(&allowed{l, readOnly}) }

// within takes from a caller the supplementary groups that are not granted: most users have some that mean
// nothing outside their machine.
func (s *Spoke) within(who fabric.Cred) fabric.Cred {
	if gids := s.allowed.Load().GIDs; len(gids) > 0 {
		who.Groups = slices.DeleteFunc(slices.Clone(who.Groups), func(g uint32) bool { return !gids.Has(g) })
	}
	return who
}

// granted refuses a change that the grant does not cover. Root under CommitHub is left to the hub, which answers
// before the caller is answered: it may be the S3 front end, keeping the parts of an upload.
func (v *view) granted() error {
	switch a := v.s.allowed.Load(); {
	case a.readOnly:
		return fabric.ReadOnly
	case a.Admits(&v.who), v.who.UID == 0 && v.who.Commit == fabric.CommitHub:
		return nil
	}
	return fabric.Denied
}
