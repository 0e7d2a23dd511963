package consensus

import (
	"fmt"
	"net"
	"slices"
	"sync"
	"testing"

	"github.com/spokefs/spokefs/fabric"
)

// settleMembers lets the leader change the members until they are those.
func settleMembers(t *testing.T, want []Voter, ms ...*member) *member {
	t.Helper()
	for {
		leader := awaitLeader(t, ms...)
		if done, err := leader.log.Settle(t.Context(), want); done && err == nil {
			return leader
		}
		if t.Context().Err() != nil {
			t.Fatal("the members did not become those that are wanted")
		}
	}
}

// A member that comes when the log's beginning is gone is filled from a checkpoint, votes, and can
// lead without those that were there first.
func TestNewMembersAreFilledAndLead(t *testing.T) {
	var voters []Voter
	var ms []*member
	join := func(first []Voter) {
		l := listen(t)
		v := Voter{ID: fmt.Sprint("n", len(ms)), Addr: l.Addr().String()}
		if len(ms) == 0 {
			first = []Voter{v}
		}
		voters = append(voters, v)
		ms = append(ms, startWith(t, Config{Node: v.ID, Voters: first, Trailing: 10, Segment: 2048}, t.TempDir(), l, &tape{}))
	}
	join(nil)
	awaitLeader(t, ms[0])
	say := func(n int) {
		for i := range n {
			if _, err := awaitLeader(t, ms...).log.Propose(t.Context(), fmt.Appendf(nil, "c%d", i)); err != nil {
				t.Fatal(err)
			}
		}
	}
	say(100)
	for range 2 { // a second snapshot lets raft drop what the first one had
		if err := ms[0].log.Snapshot(); err != nil {
			t.Fatal(err)
		}
		say(20)
	}
	join(nil)
	join(nil)
	settleMembers(t, voters, ms...)
	if ms[1].machine.restored == 0 || ms[2].machine.restored == 0 {
		t.Error("a new member was not filled from a checkpoint")
	}
	all := ms[0].machine.all()
	settleMembers(t, voters[1:], ms...)
	ms[0].stop()
	rest := ms[1:]
	leader := awaitLeader(t, rest...)
	if err := leader.log.Barrier(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got := leader.machine.all(); !slices.Equal(got, all) {
		t.Errorf("the new leader has %d commands of %d", len(got), len(all))
	}
	for _, m := range rest {
		m.stop()
	}
}

// A node that has lost its disk comes back under a new ID at its old address.
func TestANewMemberTakesTheAddressOfAnOldOne(t *testing.T) {
	ms := startGroup(t, 3)
	voters, err := ms[0].log.Voters()
	if err != nil {
		t.Fatal(err)
	}
	ms[2].stop()
	l := listen(t)
	voters[2].Addr = l.Addr().String()
	settleMembers(t, voters, ms[:2]...)

	voters[2].ID = "new"
	ms[2] = startMember(t, t.TempDir(), "new", nil, l, &tape{})
	leader := settleMembers(t, voters, ms...)
	if got, err := leader.log.Voters(); err != nil || len(got) != 3 || !slices.Contains(got, voters[2]) {
		t.Errorf("voters: %v, %v", got, err)
	}
	for _, m := range ms {
		m.stop()
	}
}

// startGroup starts a group of n voters.
func startGroup(t *testing.T, n int) []*member { return startGroupWith(t, n, Config{}) }

// startGroupWith is startGroup with a configuration.
func startGroupWith(t *testing.T, n int, cfg Config) []*member {
	var voters []Voter
	var ls []net.Listener
	for i := range n {
		ls = append(ls, listen(t))
		voters = append(voters, Voter{ID: fmt.Sprint("n", i), Addr: ls[i].Addr().String()})
	}
	var ms []*member
	for i, l := range ls {
		cfg.Node = voters[i].ID
		cfg.Voters = voters
		ms = append(ms, startWith(t, cfg, t.TempDir(), l, &tape{}))
	}
	return ms
}

// A command that is proposed at a node which does not lead is answered there, and applied there by
// then; so is a barrier.
func TestAnyNodeProposes(t *testing.T) {
	ms := startGroup(t, 3)
	defer func() {
		for _, m := range ms {
			m.stop()
		}
	}()
	var wg sync.WaitGroup
	for i, m := range ms {
		wg.Go(func() {
			for j := range 30 {
				cmd := fmt.Sprintf("n%d.%d", i, j)
				for {
					_, err := Anywhere{m.log}.Propose(t.Context(), []byte(cmd))
					if err == nil {
						break
					}
					if c := fabric.CodeOf(err); c != fabric.Unavailable && c != fabric.Unknown || t.Context().Err() != nil {
						t.Error(err)
						return
					}
				}
				if !slices.Contains(m.machine.all(), cmd) {
					t.Errorf("%s was answered at a node that has not applied it", cmd)
				}
			}
		})
	}
	wg.Wait()
	awaitLeader(t, ms...)
	for _, m := range ms {
		for (Anywhere{m.log}).Barrier(t.Context()) != nil {
			if t.Context().Err() != nil {
				t.Fatal("no barrier")
			}
		}
		all := map[string]bool{}
		for _, c := range m.machine.all() {
			all[c] = true
		}
		if len(all) != 90 {
			t.Errorf("after a barrier a node has %d commands of 90", len(all))
		}
	}
}

// The member answers questions and lags by only a few entries, but accepts no more.
func TestNoTransferToAMemberWhoseReplicationIsStuck(t *testing.T) {
	t.Parallel()
	ms := startGroup(t, 3)
	defer stopAll(ms)
	leader := awaitLeader(t, ms...)
	i := slices.IndexFunc(ms, func(m *member) bool { return m != leader })
	if err := (Anywhere{leader.log}).Barrier(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := ms[i].log.fsm.await(t.Context(), 2); err != nil {
		t.Fatal(err)
	}
	defer newPeer(t).blockMainLoop(ms[i])()
	for range 40 { // more than the pipeline takes
		if err := leader.log.Barrier(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	for range 2 {
		if err := leader.log.Hand(t.Context(), leader.log.cfg.Voters[i]); err == nil {
			t.Fatal("the transfer succeeded")
		}
	}
	if _, err := leader.log.Propose(t.Context(), []byte("x")); err != nil {
		t.Errorf("after the failed transfers: %v", err)
	}
}
