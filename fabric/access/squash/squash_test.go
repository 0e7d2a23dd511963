package squash

import (
	"slices"
	"testing"

	"github.com/spokefs/spokefs/fabric"
)

func TestApply(t *testing.T) {
	groups := []uint32{0, 9}
	for _, c := range []struct {
		name   string
		claim  fabric.Cred
		policy fabric.Policy
		uid    uint32
		gid    uint32
		groups []uint32
	}{
		{"a user", fabric.Cred{UID: 5, GID: 6, Groups: []uint32{7}}, fabric.Policy{}, 5, 6, []uint32{7}},
		{"root", fabric.Cred{Groups: groups}, fabric.Policy{}, Nobody, Nobody, nil},
		{"root, squashed to another", fabric.Cred{}, fabric.Policy{SquashUID: 3, SquashGID: 4}, 3, 4, nil},
		{"root, let be", fabric.Cred{Groups: groups}, fabric.Policy{NoRootSquash: true}, 0, 0, groups},
		{"root's groups", fabric.Cred{UID: 5, Groups: groups}, fabric.Policy{}, 5, Nobody, []uint32{Nobody, 9}},
		{"nobody keeps its groups", fabric.Cred{UID: Nobody, GID: 2000, Groups: []uint32{0, 7}}, fabric.Policy{}, Nobody, 2000, []uint32{Nobody, 7}},
		{"nobody is whom the policy names", fabric.Cred{UID: Nobody, GID: Nobody}, fabric.Policy{SquashUID: 3, SquashGID: 4, NoRootSquash: true}, 3, 4, nil},
	} {
		got := Apply(c.claim, &c.policy)
		if got.UID != c.uid || got.GID != c.gid || !slices.Equal(got.Groups, c.groups) {
			t.Errorf("%s: %+v", c.name, got)
		}
	}
	if groups[0] != 0 {
		t.Error("the claim was changed")
	}
}
