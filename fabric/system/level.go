package system

import (
	"cmp"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/feature"
	"github.com/spokefs/spokefs/fabric/kv"
)

// level is the record of Level.
type level struct{ Level uint32 }

// Level returns the cluster version. All hub nodes and sessions support it, and no command needs a later one.
func Level(v kv.View) uint32 {
	l, _ := get[level](v, kindLevel, "")
	return max(l.Level, feature.First)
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

// Versions returns the versions that the node has announced, or the first version if it has announced none.
func (m *Member) Versions() fabric.Versions {
	return cmp.Or(m.Speaks, fabric.Versions{Min: feature.First, Max: feature.First})
}

// raise checks the hub's nodes in the same step, so that none can join in between. Sessions are in other groups, and
// the proposer must check them.
func raise(v kv.View, to uint32) Result {
	if to <= Level(v) {
		return Result{}
	}
	for m := range Members(v) {
		if !m.Versions().Has(to) {
			return fail(fabric.Unsupported, "hub node %s speaks %v: upgrade it", m.Name, m.Versions())
		}
	}
	bound := bindsAccess(v)
	v.Set(key(kindLevel, ""), encode(level{to}))
	if !bound {
		unlistMissingPortals(v)
	}
	return Result{}
}

// PendingRaise says when a hub will raise its cluster version by itself, or why it will not.
type PendingRaise struct {
	To uint32 `json:"to"`
	// At is zero while the raise is held or waits.
	At time.Time `json:"at,omitzero"`
	// Held means that an operator has asked the hub to wait for 'spokefs hub raise'.
	Held bool `json:"held,omitempty"`
	// Obstacle says which node lacks the version, or what the hub cannot find out.
	Obstacle string `json:"obstacle,omitempty"`
}
