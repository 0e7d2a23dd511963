package consensus

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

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
	leader := awaitBarrier(t, rest...)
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

// startSteadyGroup starts n voters that the first one leads, and stops them when the test ends. With the default election
// timeout, a busy machine can depose a leader at any moment, so a test that keeps using one leader needs this.
func startSteadyGroup(t *testing.T, n int) []*member {
	t.Helper()
	ms := startGroupWith(t, n, Config{Election: time.Minute})
	t.Cleanup(func() {
		for _, m := range ms { // or a leader would wait for a successor that has stopped
			if err := m.log.raft.Shutdown().Error(); err != nil {
				t.Error(err)
			}
		}
		stopAll(ms)
	})
	p := newPeer(t)
	err := p.TimeoutNow("", ms[0].log.transport.LocalAddr(), &raft.TimeoutNowRequest{RPCHeader: p.header()}, &raft.TimeoutNowResponse{})
	if err != nil {
		t.Fatal(err)
	}
	awaitLeader(t, ms[0])
	return ms
}

// awaitBarrier returns a leader that has applied all that was committed.
func awaitBarrier(t *testing.T, ms ...*member) (leader *member) {
	t.Helper()
	until(t, "a leader passes a barrier", func() bool {
		leader = awaitLeader(t, ms...)
		return leader.log.Barrier(t.Context()) == nil
	})
	return leader
}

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
	ms := startSteadyGroup(t, 3)
	leader, stuck := awaitBarrier(t, ms...), ms[1]
	if err := stuck.log.fsm.await(t.Context(), 2); err != nil {
		t.Fatal(err)
	}
	defer newPeer(t).blockMainLoop(stuck)()
	for range 40 { // more than the pipeline takes
		if err := leader.log.Barrier(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	for range 2 {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		err := leader.log.Hand(ctx, leader.log.cfg.Voters[1])
		cancel()
		if !errors.Is(err, fabric.Unavailable) {
			t.Fatalf("the transfer was not refused: %v", err)
		}
	}
	if _, err := leader.log.Propose(t.Context(), []byte("x")); err != nil {
		t.Errorf("after the failed transfers: %v", err)
	}
}
