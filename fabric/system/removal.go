package system

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
)

// maxRecentRemovals is how many removed namespaces are remembered, so that spokes can drop them.
const maxRecentRemovals = 256

// Removal removes a namespace, and the grants and roles in it.
type Removal struct {
	Name  string
	ID    uint64 // so that repeating the command does not remove a later namespace of that name
	Force bool   `json:",omitempty"` // also remove its portals, instead of failing with NotEmpty
}

// Removals records the namespaces that were removed.
type Removals struct {
	Count  uint64
	Recent []uint64 // the IDs of the latest ones
}

// GetRemovals reads the record of removed namespaces.
func GetRemovals(v kv.View) Removals {
	r, _ := get[Removals](v, kindRemovals, "")
	return r
}

// LocalName returns the name of the namespace's directory and Raft group. Unlike the namespace's own name it is never
// used again, so a node that missed a removal cannot mistake the old group for the new one.
func (n *Namespace) LocalName() string {
	if n.Generation == 0 {
		return n.Info.Name
	}
	return fmt.Sprint(n.Info.Name, ".", n.Generation)
}

// WasRemoved reports whether the namespace with that LocalName was removed. It is false in a state that is too old to
// have the namespace.
func WasRemoved(v kv.View, localName string) bool {
	name, suffix, found := strings.Cut(localName, ".")
	generation, err := strconv.ParseUint(suffix, 10, 64)
	if found && err != nil || checkName(name) != fabric.OK {
		return false
	}
	n, exists := GetNamespace(v, name)
	return GetRemovals(v).Count > generation && !(exists && n.Generation == generation)
}

func removeNamespace(v kv.View, r *Removal) Result {
	if n, ok := GetNamespace(v, r.Name); !ok || n.Info.ID != r.ID {
		return Result{}
	}
	var portals []string
	for p := range Portals(v) {
		if p.Namespace == r.Name {
			portals = append(portals, p.Name)
		}
	}
	if len(portals) > 0 && !r.Force {
		return fail(fabric.NotEmpty, "it is exported by %d portals (%.200s); remove them first, or force the removal",
			len(portals), strings.Join(portals, ", "))
	}
	reserveNames(v, TenantOf(v, r.Name), append(portals, r.Name)...)
	unlistPortals(v, TenantOf(v, r.Name), portals...)
	for _, name := range portals {
		remove(v, kindPortal, name)
	}
	for _, s := range slices.Collect(Spokes(v)) {
		if left := slices.DeleteFunc(s.Grants, func(g Grant) bool { return g.Namespace == r.Name }); len(left) < len(s.Grants) {
			s.Grants = left
			v.Set(key(kindSpoke, s.Name), encode(s))
		}
	}
	removeRolesIn(v, r.Name)
	all := GetRemovals(v)
	all.Count++
	all.Recent = append(all.Recent[max(len(all.Recent)+1-maxRecentRemovals, 0):], r.ID)
	v.Set(key(kindRemovals, ""), encode(all))
	return remove(v, kindNamespace, r.Name)
}
