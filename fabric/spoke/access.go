package spoke

import (
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// accessGrant is the spoke's access grant as the hub last reported it.
type accessGrant struct {
	namespace.Limits
	readOnly bool
}

// Limit updates the spoke's access grant, so that it acknowledges nothing that the hub would refuse. It also applies to
// files that are already open.
func (s *Spoke) Limit(l namespace.Limits, readOnly bool) { s.access.Store(&accessGrant{l, readOnly}) }

// restrictGroups removes the supplementary groups that the access grant does not cover. Most users have some groups
// that mean nothing outside their machine.
func (e *env) restrictGroups(who fabric.Cred) fabric.Cred {
	if gids := e.access.Load().GIDs; len(gids) > 0 {
		who.Groups = slices.DeleteFunc(slices.Clone(who.Groups), func(g uint32) bool { return !gids.Has(g) })
	}
	return who
}

// checkAccessGrant refuses a change that the access grant does not cover. Root with CommitHub may be the S3 front end
// storing the parts of an upload. That case is left to the hub, which replies before the caller does.
func (v *view) checkAccessGrant() error {
	switch a := v.s.access.Load(); {
	case a.readOnly:
		return fabric.ReadOnly
	case a.Admits(&v.who), v.who.UID == 0 && v.who.Commit == fabric.CommitHub:
		return nil
	}
	return fabric.Denied
}
