package systemgroup

import (
	"context"
	"fmt"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/hub"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/system"
)

// Admitted reports whether this node's replica has a spoke that is not revoked.
func (sg *Group) Admitted(spoke string) bool {
	v, done := sg.Local()
	defer done()
	s, ok := system.GetSpoke(v, spoke)
	return ok && !s.Revoked
}

// GrantsRoot reports whether a spoke may act as root in a namespace.
func (sg *Group) GrantsRoot(spoke, ns string) bool {
	v, done := sg.Local()
	defer done()
	s, _ := system.GetSpoke(v, spoke)
	grant, ok := s.Granted(ns)
	return ok && grant.UIDs.Has(0)
}

// Promotions returns how many promotions of a standby have led to this hub.
func (sg *Group) Promotions() uint64 {
	v, done := sg.Local()
	defer done()
	return system.Promotions(v)
}

// CheckNameIsFree returns Exist if the hub has a node of that name. It comes before the token is used up, so that the join
// can be repeated with another name.
func (sg *Group) CheckNameIsFree(ctx context.Context, name string) error {
	v, done, err := sg.Synced(ctx)
	if err != nil {
		return err
	}
	defer done()
	for other := range system.Members(v) {
		if other.Name == name {
			return &fabric.Error{Op: "join hub", Code: fabric.Exist, Err: fmt.Errorf("another node is called %s", name)}
		}
	}
	return nil
}

// GrantOf reads a grant from this node's replica, which reflects at least that index of the system group.
func (sg *Group) GrantOf(spoke, ns string) (g system.Grant, index uint64, ok bool) {
	index = sg.State.Applied()
	v, done := sg.Local()
	defer done()
	s, _ := system.GetSpoke(v, spoke)
	g, ok = s.Granted(ns)
	return g, index, ok
}

// BytesAdded returns the usage of each spoke that has a byte limit in a namespace.
func (sg *Group) BytesAdded(ns kv.View) map[string]int64 {
	v, done := sg.Local()
	defer done()
	all := map[string]int64{}
	for s := range system.Spokes(v) {
		if a := namespace.GetAllowance(ns, s.Name); a.Bytes > 0 {
			all[s.Name] = a.Used
		}
	}
	return all
}

// RemoteSessions lists the sessions of spokes that joined with a token, without the hub's own and the colocated ones.
func (sg *Group) RemoteSessions(state hub.State) []namespace.Session {
	v, done := state.View()
	defer done()
	sys, doneSys := sg.Local()
	defer doneSys()
	return slices.DeleteFunc(slices.Collect(namespace.Sessions(v)), func(s namespace.Session) bool {
		_, joined := system.GetSpoke(sys, namespace.SpokeOf(s.Node))
		return !joined
	})
}

// MayReadDirectly returns Denied unless a spoke's grant lets it read a namespace from the bucket.
func (sg *Group) MayReadDirectly(spoke, ns string) error {
	if grant, _, ok := sg.GrantOf(spoke, ns); !ok || !grant.DirectReads {
		return &fabric.Error{Op: fmt.Sprintf("direct reads of %s for %s", ns, spoke), Code: fabric.Denied}
	}
	return nil
}

// MayWriteDirectly returns Denied unless a spoke's grant lets it write a namespace's packs to the bucket.
func (sg *Group) MayWriteDirectly(spoke, ns string) error {
	if grant, _, ok := sg.GrantOf(spoke, ns); !ok || !grant.DirectWrites || grant.ReadOnly {
		return &fabric.Error{Op: fmt.Sprintf("direct writes to %s for %s", ns, spoke), Code: fabric.Denied}
	}
	return nil
}

// NameOf returns the name of the hub node with that ID.
func (sg *Group) NameOf(id string) string {
	if id == sg.Self {
		return sg.cfg.Name
	}
	v, done := sg.Local()
	defer done()
	m, _ := system.GetMember(v, id)
	return m.Name
}
