package spoke

import (
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// accessGrant is what the hub has last said of this spoke's grant.
type accessGrant struct {
	namespace.Limits
	readOnly bool
}

// Limit tells the spoke what its grant is now, so that it acknowledges nothing that the hub will refuse (A51).
// It holds for open files too.
func (s *Spoke) Limit(l namespace.Limits, readOnly bool) { s.access.Store(&accessGrant{l, readOnly}) }

// restrictGroups takes from a caller the supplementary groups that are not granted: most users have some that mean
// nothing outside their machine.
func (s *Spoke) restrictGroups(who fabric.Cred) fabric.Cred {
	if gids := s.access.Load().GIDs; len(gids) > 0 {
		who.Groups = slices.DeleteFunc(slices.Clone(who.Groups), func(g uint32) bool { return !gids.Has(g) })
	}
	return who
}

// checkAccessGrant refuses a change that the grant does not cover. Root under CommitHub is left to the hub, which answers
// before the caller is answered: it may be the S3 front end, keeping the parts of an upload.
func (v *view) checkAccessGrant() error {
	switch a := v.s.access.Load(); {
	case a.readOnly:
		return fabric.ReadOnly
	case a.Admits(&v.who), v.who.UID == 0 && v.who.Commit == fabric.CommitHub:
		return nil
	}
	return fabric.Denied
}
