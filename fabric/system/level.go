package system

import (
	"cmp"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
)

// level is the record of Level.
type level struct{ Level uint32 }

// Level is the version that the hub works at: all its nodes and sessions speak it, and no command needs a later
// one (A58).
func Level(v kv.View) uint32 {
	l, _ := get[level](v, kindLevel, "")
	return max(l.Level, fabric.VersionBase)
}

// Needs is the level from which on c may be proposed. Below it, some node would refuse what the others apply.
func (c Command) Needs() uint32 {
	if p := c.SetPortal; p != nil && (p.Prefetch != "" || p.PrivilegedPorts) {
		return fabric.VersionPortalOptions
	}
	if c.SetSpoke != nil && slices.ContainsFunc(c.SetSpoke.Grants, func(g Grant) bool { return !g.None() || len(g.Protocols) > 0 }) {
		return fabric.VersionLimits
	}
	return fabric.VersionBase
}

// Fits says whether a node can work at the hub's level; Unsupported tells what to do about it.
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

// versions is what the node has announced; one that has not is of the first level.
func (m *Member) versions() fabric.Versions {
	return cmp.Or(m.Speaks, fabric.Versions{Min: fabric.VersionBase, Max: fabric.VersionBase})
}

// raise checks the hub's nodes here, so that none can join in between. Sessions are in other groups, and for the
// proposer to check.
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
