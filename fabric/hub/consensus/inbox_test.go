package consensus

import (
	"context"
	"errors"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/spokefs/spokefs/fabric"
)

// peer is a node whose Raft messages a test writes.
type peer struct {
	*raft.NetworkTransport
	Voter
}

func newPeer(t *testing.T) peer {
	l := listen(t)
	mux := NewMux(l, func(ctx context.Context, addr string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", addr)
	})
	network := raft.NewNetworkTransportWithLogger(mux.Layer("g"), 1, time.Minute, hclog.NewNullLogger())
	t.Cleanup(func() {
		network.Close()
		l.Close()
	})
	return peer{network, Voter{ID: "peer", Addr: l.Addr().String()}}
}

func (p peer) header() raft.RPCHeader {
	return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(p.ID), Addr: []byte(p.Addr)}
}

// send sends a replication message, which is a heartbeat if it has only a term. It must be accepted.
func (p peer) send(t *testing.T, to *member, req raft.AppendEntriesRequest) {
	t.Helper()
	req.RPCHeader = p.header()
	var resp raft.AppendEntriesResponse
	err := p.AppendEntries("", to.log.transport.LocalAddr(), &req, &resp)
	if err != nil || !resp.Success {
		t.Fatalf("reply %+v, %v", resp, err)
	}
}

// blockMainLoop makes a member's main loop wait as it does for a hanging disk, until release is called.
func (p peer) blockMainLoop(m *member) (release func()) {
	blocked, released := make(chan struct{}), make(chan struct{})
	m.log.raft.RegisterObserver(raft.NewObserver(nil, false, func(o *raft.Observation) bool {
		req, ok := o.Data.(raft.RequestPreVoteRequest)
		if ok && string(req.ID) == p.ID {
			defer m.log.disk.beginWrite().End()
			close(blocked)
			<-released
		}
		return false
	}))
	go p.RequestPreVote("", m.log.transport.LocalAddr(), &raft.RequestPreVoteRequest{RPCHeader: p.header()}, &raft.RequestPreVoteResponse{})
	<-blocked
	return func() { close(released) }
}

// until polls a condition.
func until(t *testing.T, what string, holds func() bool) {
	t.Helper()
	deadline := time.Now().Add(time.Minute)
	for !holds() {
		if time.Now().After(deadline) {
			t.Fatalf("timed out waiting until %s", what)
		}
		time.Sleep(5 * time.Millisecond)
	}
}

func stopAll(ms []*member) {
	for _, m := range ms {
		m.stop()
	}
}

func commandEntry(index, term uint64, cmd string) *raft.Log {
	return &raft.Log{Index: index, Term: term, Type: raft.LogCommand, Data: appendEntry(nil, [][]byte{[]byte(cmd)})}
}

// Two entries with one index and term are taken to be equal, so only the leader of a term may make its entries.
func TestADeposedLeaderLogsNothingInTheNewTerm(t *testing.T) {
	t.Parallel()
	old := startGroup(t, 1)[0]
	defer old.stop()
	if err := awaitLeader(t, old).log.Barrier(t.Context()); err != nil {
		t.Fatal(err)
	}
	newTerm := old.log.raft.CurrentTerm() + 1
	newPeer(t).send(t, old, raft.AppendEntriesRequest{Term: newTerm})
	until(t, "the term is known", func() bool { return old.log.raft.CurrentTerm() >= newTerm })
	_, outcome := old.log.Propose(t.Context(), []byte("stray"))

	var last raft.Log
	if err := old.log.wal.GetLog(old.log.raft.LastIndex(), &last); err != nil {
		t.Fatal(err)
	}
	if last.Term == newTerm {
		t.Errorf("entry %d has the term of the other leader; the proposal ended with %v", last.Index, outcome)
	}
}

func TestAFollowerAppliesOnlyEntriesThatMatchTheLeaders(t *testing.T) {
	t.Parallel()
	follower, leader := startMember(t, t.TempDir(), "a", nil, listen(t), &tape{}), newPeer(t)
	defer follower.stop()
	leader.send(t, follower, raft.AppendEntriesRequest{Term: 1, Entries: []*raft.Log{commandEntry(1, 1, "one"), commandEntry(2, 1, "lost")}})

	// The next leader has committed another second entry, and sends it only with its second message.
	req := raft.AppendEntriesRequest{Term: 2, PrevLogEntry: 1, PrevLogTerm: 1, LeaderCommitIndex: 2}
	leader.send(t, follower, req)
	req.Entries = []*raft.Log{commandEntry(2, 2, "two")}
	leader.send(t, follower, req)
	if err := follower.log.fsm.await(t.Context(), 2); err != nil {
		t.Fatal(err)
	}
	if got := follower.machine.all(); !slices.Equal(got, []string{"one", "two"}) {
		t.Errorf("applied %q", got)
	}
}

func TestAFollowerAnswersHeartbeatsWhileItWrites(t *testing.T) {
	t.Parallel()
	follower, leader := startMember(t, t.TempDir(), "a", nil, listen(t), &tape{}), newPeer(t)
	defer follower.stop()
	defer leader.blockMainLoop(follower)()
	for range 5 {
		leader.send(t, follower, raft.AppendEntriesRequest{Term: 1})
	}
}

func TestALeaderWhoseDiskHangsLearnsOfItsSuccessor(t *testing.T) {
	t.Parallel()
	ms := startGroupWith(t, 3, Config{Election: 200 * time.Millisecond})
	defer stopAll(ms)
	old := awaitLeader(t, ms...)
	defer newPeer(t).blockMainLoop(old)()

	until(t, "the old leader withdraws", func() bool { return old.log.disk.untilWithdrawn().Err() != nil })
	if _, ours, _ := old.log.Leading(); ours {
		t.Error("it still claims to lead")
	}
	if _, err := old.log.Propose(t.Context(), []byte("x")); !errors.Is(err, fabric.Unavailable) {
		t.Errorf("a proposal ends with %v", err)
	}
	until(t, "it names another leader", func() bool {
		id := old.log.Leader().ID
		return id != "" && id != old.log.cfg.Node
	})
}
