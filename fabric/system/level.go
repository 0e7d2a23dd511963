package system

import (
	"cmp"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/internal/feature"
)

// level is the record of Level.
type level struct{ Level uint32 }

// Level returns the cluster version. All hub nodes and sessions support it, and no command needs a later one.
func Level(v kv.View) uint32 {
	l, _ := get[level](v, kindLevel, "")
	return max(l.Level, feature.Oldest)
}

// Needs returns the cluster version that c requires. Below it, some node would refuse a command that the others apply.
func (c Command) Needs() uint32 {
	if c.SetPortal != nil {
		return max(c.SetPortal.optionsNeed(), c.fieldsNeed())
	}
	return c.fieldsNeed()
}

// fieldsNeed is Needs without the options of a portal. It tests for the latest versions first.
func (c *Command) fieldsNeed() uint32 {
	if c.RemoveSpoke != "" {
		return feature.SpokeRemoval.Version()
	}
	if c.UseKeys != nil || c.SetKey != nil && c.SetKey.LastUsed != 0 || c.SetUser != nil && c.SetUser.Home != "" {
		return feature.Homes.Version()
	}
	if c.SetSpoke != nil && slices.ContainsFunc(c.SetSpoke.Grants, func(g Grant) bool { return g.DirectReads }) {
		return feature.DirectReads.Version()
	}
	if c.concernsTeams() {
		return feature.Teams.Version()
	}
	if c.concernsTenants() || c.NamedTenant() != "" {
		return feature.Governance.Version()
	}
	if c.Residency != nil || c.SetEgressPrice != nil {
		return feature.Governance.Version()
	}
	if c.SetKey != nil && c.SetKey.Narrowed() || c.SetJournalCopy != nil {
		return feature.Protocols.Version()
	}
	if c.SetPortal != nil && hasLaterProtocol(c.SetPortal.Protocols) ||
		c.SetSpoke != nil && slices.ContainsFunc(c.SetSpoke.Grants, func(g Grant) bool { return hasLaterProtocol(g.Protocols) }) {
		return feature.Protocols.Version()
	}
	if c.AddSSHKey != nil || c.RemoveSSHKey != nil || c.SetSMBPassword != nil || c.SetUser != nil && len(c.SetUser.Portals) > 0 {
		return feature.Protocols.Version()
	}
	if c.RemoveNamespace != nil || c.SetUser != nil || c.SetPassword != nil || c.SetGroup != nil || c.CreateAPIToken != nil ||
		c.RemoveUser+c.RemoveGroup+c.RemoveAPIToken != "" {
		return feature.Accounts.Version()
	}
	if c.SetSpoke != nil && slices.ContainsFunc(c.SetSpoke.Grants, func(g Grant) bool { return !g.None() || len(g.Protocols) > 0 }) {
		return feature.Limits.Version()
	}
	return feature.Oldest
}

// concernsTeams reports whether a command has a field that versions before fabric.VersionTeams do not know.
func (c *Command) concernsTeams() bool {
	if k := c.SetKey; k != nil {
		return k.Name != "" || k.Owner != "" || len(k.Groups) > 0
	}
	return c.SetUser != nil && c.SetUser.ReadOnly
}

// hasLaterProtocol reports whether a list has a protocol that versions before VersionProtocols refuse.
func hasLaterProtocol(names []string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return name != "nfs" && name != "fuse" && name != "s3" })
}

// Fits checks that a node supports the cluster version. Otherwise it returns Unsupported with advice.
func Fits(v kv.View, node string, speaks fabric.Versions) Result {
	const text = "%s speaks %v and the hub works at level %d: %s"
	switch l := Level(v); {
	case speaks.Max < l:
		return fail(fabric.Unsupported, text, node, speaks, l, "upgrade the node")
	case speaks.Min > l:
		return fail(fabric.Unsupported, text, node, speaks, l, "upgrade the hub first, then run 'spokefs hub raise'")
	}
	return Result{}
}

// versions returns the versions that the node has announced, or the first version if it has announced none.
func (m *Member) versions() fabric.Versions {
	return cmp.Or(m.Speaks, fabric.Versions{Min: feature.Oldest, Max: feature.Oldest})
}

// raise checks the hub's nodes in the same step, so that none can join in between. Sessions are in other groups, and
// the proposer must check them.
func raise(v kv.View, to uint32) Result {
	if to <= Level(v) {
		return Result{}
	}
	for m := range Members(v) {
		if !m.versions().Has(to) {
			return fail(fabric.Unsupported, "hub node %s speaks %v: upgrade it", m.Name, m.versions())
		}
	}
	v.Set(key(kindLevel, ""), encode(level{to}))
	return Result{}
}
