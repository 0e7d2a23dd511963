package system

import (
	"cmp"
	"iter"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
)

// MaxSpokeNodes limits the nodes that have been given a disk key. As many again can be revoked.
const MaxSpokeNodes = 1 << 18

// SpokeNode is a node that has been given a disk key or was revoked. The key is derived, and stored nowhere.
type SpokeNode struct {
	NodeName
	Encrypted bool        `json:",omitempty"` // as the node last said
	Keys      int         `json:",omitempty"` // how often it was given its key
	LastKey   fabric.Time `json:",omitempty"`
	Revoked   fabric.Time `json:",omitempty"` // the hub refuses the node for good
}

// KeyIssue records that a node is about to get its disk key. It fails with Denied if it must not.
type KeyIssue struct {
	NodeName
	Decrypting bool `json:",omitempty"` // the node needs it to turn encryption off
}

// GetSpokeNode reads the record of a node.
func GetSpokeNode(v kv.View, n NodeName) (SpokeNode, bool) {
	return get[SpokeNode](v, kindSpokeNode, n.String())
}

// SpokeNodes lists the records of all nodes.
func SpokeNodes(v kv.View) iter.Seq[SpokeNode] { return list[SpokeNode](v, kindSpokeNode) }

func (n *SpokeNode) store(v kv.View) { v.Set(key(kindSpokeNode, n.NodeName.String()), encode(n)) }

func issueKey(v kv.View, k *KeyIssue, now fabric.Time) Result {
	n, _ := GetSpokeNode(v, k.NodeName)
	if s, ok := GetSpoke(v, k.Spoke); !ok || s.Revoked || n.Revoked != 0 || !k.valid() {
		return fail(fabric.Denied, "node %.140s or its spoke is revoked", k.NodeName)
	}
	if r, ok := room(v, kindSpokeNode, k.String(), MaxSpokeNodes); !ok {
		return r
	}
	n.NodeName, n.Encrypted, n.Keys, n.LastKey = k.NodeName, !k.Decrypting, n.Keys+1, now
	n.store(v)
	return Result{}
}

func revokeNode(v kv.View, name NodeName, now fabric.Time) Result {
	if name.Node == "" {
		revokeKeys(v, name.Spoke, now)
		return Result{}
	}
	if !name.valid() {
		return fail(fabric.Invalid, "invalid node %.140q", name)
	}
	if r, ok := room(v, kindSpokeNode, name.String(), 2*MaxSpokeNodes); !ok {
		return r
	}
	n, _ := GetSpokeNode(v, name)
	n.NodeName, n.Revoked = name, cmp.Or(n.Revoked, now)
	n.store(v)
	return Result{}
}

// revokeKeys revokes the nodes of a revoked spoke that have had a disk key, so that readmitting the spoke does not make
// their disks readable again.
func revokeKeys(v kv.View, spoke string, now fabric.Time) {
	for _, n := range slices.Collect(below[SpokeNode](v, kindSpokeNode, spoke)) {
		n.Revoked = cmp.Or(n.Revoked, now)
		n.store(v)
	}
}
