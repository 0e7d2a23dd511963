package hubnode

import (
	"slices"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/hub/consensus"
	"github.com/spokefs/spokefs/fabric/system"
)

func TestOnlyGettingFurtherIsProgress(t *testing.T) {
	var j groupJoin
	now := time.Unix(1, 0)
	for i, step := range []struct {
		seen     *consensus.Progress
		advances bool
	}{
		{nil, true}, // the first look starts the clock
		{nil, false},
		{&consensus.Progress{Copied: 50, Size: 100, Behind: 10}, true},
		{&consensus.Progress{Copied: 20, Size: 100, Behind: 20}, false}, // the copy has started over
		{&consensus.Progress{Copied: 100, Size: 100, Behind: 9000}, true},
		{&consensus.Progress{Copied: 100, Size: 100, Applied: 5, Behind: 9500}, true},
		{&consensus.Progress{Copied: 100, Size: 100, Applied: 50, Behind: 9900}, false}, // the log is faster
		{&consensus.Progress{Copied: 100, Size: 100, Applied: 5000, Behind: 6000}, true},
	} {
		now = now.Add(time.Second)
		j = j.after(now, 1, step.seen)
		if j.advanced.Equal(now) != step.advances {
			t.Errorf("step %d: %+v", i, j)
		}
	}
	now = now.Add(time.Second)
	if j = j.after(now, 2, &consensus.Progress{Copied: 10, Size: 100}); !j.advanced.Equal(now) {
		t.Errorf("a new leader's copy is no progress: %+v", j)
	}
}

// The new node is a member, and never answers.
func TestStatusShowsAJoinWithoutProgress(t *testing.T) {
	dir, ctx := t.TempDir(), t.Context()
	first := startNode(t, dir, 1, "")
	token, err := first.HubToken(ctx, time.Minute)
	must(t, err)
	second := startNode(t, dir, 2, token)
	eventually(t, "the second node votes", func() bool { return first.hub.system.HasVoter(second.hub.cluster.self.ID) })
	stuck := system.Member{ID: "stuck", Name: "hub-3", Addr: freePort(t), Cluster: freePort(t), Speaks: first.cfg.Hub.Versions()}
	_, err = first.hub.system.Change(ctx, "set member", system.Command{SetMember: &stuck})
	must(t, err)
	for _, n := range []*testNode{first, second} {
		eventually(t, "the join shows", func() bool {
			return slices.ContainsFunc(n.status().Members, func(m admin.Member) bool {
				return m.Name == "hub-3" && m.Join != nil && m.Join.Groups == 1 && m.Join.Stalled > 0
			})
		})
	}
}
