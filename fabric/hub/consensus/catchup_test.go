package consensus

import (
	"bytes"
	"io"
	"math"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// While the state is copied, the leader's log grows to many times what it usually keeps, in entries and in bytes.
func TestAMemberJoinsABusyGroupWithOneCopy(t *testing.T) {
	t.Parallel()
	dir, la, lb := t.TempDir(), listen(t), listen(t)
	voters := []Voter{{ID: "a", Addr: la.Addr().String()}, {ID: "b", Addr: lb.Addr().String()}}
	const maxLog = 16 << 10
	a := startWith(t, Config{Node: "a", Voters: voters[:1], Trailing: 5, Segment: 4 << 10, MaxLog: maxLog}, dir, la, &tape{})
	defer a.stop()
	awaitLeader(t, a)
	work := func() {
		for range 40 {
			if _, err := a.log.Propose(t.Context(), bytes.Repeat([]byte{'x'}, 1<<10)); err != nil {
				t.Fatal(err)
			}
		}
		if err := a.log.Snapshot(); err != nil {
			t.Fatal(err)
		}
		if err := a.log.truncateIfLarge(dir, maxLog); err != nil {
			t.Fatal(err)
		}
	}
	work()

	copying, proceed := make(chan struct{}, 10), make(chan struct{})
	slow := &tape{importing: func() {
		copying <- struct{}{}
		<-proceed
	}}
	b := startWith(t, Config{Node: "b"}, t.TempDir(), lb, slow)
	defer b.stop()
	if _, err := a.log.Settle(t.Context(), voters); err != nil {
		t.Fatal(err)
	}
	<-copying
	work()
	work()
	p, err := a.log.ProgressOf(t.Context(), voters[1])
	if err != nil || p.Copied == 0 || p.Size < 40<<10 || p.Applied != 0 || p.Behind < 120 {
		t.Errorf("during the copy: %+v, %v", p, err)
	}
	close(proceed)
	settleMembers(t, voters, a, b)
	until(t, "it has caught up", func() bool { return slices.Equal(a.machine.all(), slow.all()) })
	if len(copying) > 0 {
		t.Errorf("the state was copied %d times", 1+len(copying))
	}

	until(t, "the log is no longer held", func() bool { return a.log.catchUps.oldestNeeded() == math.MaxUint64 })
	work()
	if first, err := a.log.wal.FirstIndex(); first < 120 {
		t.Errorf("the log still begins at %d, %v", first, err)
	}
}

// The leader that has sent the state no longer leads when the copy ends, and both voters have cut their logs meanwhile.
func TestAJoinOutlastsAChangeOfLeader(t *testing.T) {
	t.Parallel()
	ms := startGroupWith(t, 2, Config{Trailing: 5, Segment: 4 << 10})
	for _, m := range ms {
		defer m.stop()
	}
	work := func() {
		for range 40 {
			until(t, "a command commits", func() bool {
				_, err := awaitLeader(t, ms...).log.Propose(t.Context(), bytes.Repeat([]byte{'x'}, 1<<10))
				return err == nil
			})
		}
		until(t, "both have applied it", func() bool { return slices.Equal(ms[0].machine.all(), ms[1].machine.all()) })
		for _, m := range ms {
			if err := m.log.Snapshot(); err != nil {
				t.Fatal(err)
			}
		}
	}
	work()

	copying, proceed := make(chan struct{}, 10), make(chan struct{})
	slow := &tape{importing: func() {
		copying <- struct{}{}
		<-proceed
	}}
	l := listen(t)
	c := startWith(t, Config{Node: "c"}, t.TempDir(), l, slow)
	defer c.stop()
	voters := append(slices.Clone(ms[0].log.cfg.Voters), Voter{ID: "c", Addr: l.Addr().String()})
	until(t, "the copy begins", func() bool {
		_, _ = awaitLeader(t, ms...).log.Settle(t.Context(), voters) // repeated after a failure
		return len(copying) > 0
	})
	for _, m := range ms {
		until(t, "each voter holds its log", func() bool { return m.log.catchUps.oldestNeeded() != math.MaxUint64 })
	}
	work()
	first := awaitLeader(t, ms...)
	other := 1 - slices.Index(ms, first)
	until(t, "the other leads", func() bool {
		_ = first.log.Hand(t.Context(), voters[other]) // repeated after a failure
		return ms[other].log.leads()
	})
	work()
	close(proceed)
	settleMembers(t, voters, ms[0], ms[1], c)
	until(t, "it has caught up", func() bool { return slices.Equal(ms[0].machine.all(), slow.all()) })
	if len(copying) != 1 {
		t.Errorf("the state was copied %d times", len(copying))
	}
	until(t, "the new leader's log is no longer held", func() bool { return ms[other].log.catchUps.oldestNeeded() == math.MaxUint64 })
}

func TestTheLogWaitsOnlyForAMemberThatAdvances(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		low := false
		c := &catchUps{lowOnSpace: func() bool { return low }}
		check := func(when string, want uint64) {
			t.Helper()
			if got := c.oldestNeeded(); got != want {
				t.Errorf("%s: keeps from %d, want %d", when, got, want)
			}
		}
		data := watchedReader{bytes.NewReader(make([]byte, 5)), func(int) { c.sending("b", 100) }}
		for range 5 {
			io.CopyN(io.Discard, data, 1)
			time.Sleep(catchUpPatience)
			check("during a long copy", 100)
		}
		c.sent("b", &raft.AppendEntriesRequest{PrevLogEntry: 500, LeaderCommitIndex: 900}, 50)
		check("after some entries", 450)
		low = true
		check("on a full disk", math.MaxUint64)
		low = false
		time.Sleep(catchUpPatience)
		c.sent("b", &raft.AppendEntriesRequest{}, 0)
		time.Sleep(time.Second)
		check("after nothing but heartbeats", math.MaxUint64)

		for copied := range int64(3) {
			c.setJoining(map[raft.ServerID]*Progress{"c": {Copied: copied, copyIndex: 700}})
			time.Sleep(catchUpPatience)
			check("while another leader's copy goes on", 700)
		}
		c.setJoining(map[raft.ServerID]*Progress{"c": nil})
		check("after one question without an answer", 700)
		time.Sleep(time.Second)
		c.setJoining(map[raft.ServerID]*Progress{"c": {Copied: 2, copyIndex: 700}})
		check("once that copy has stopped", math.MaxUint64)
	})
}

func TestAMemberThatIsStuckKeepsNoOtherFromJoining(t *testing.T) {
	t.Parallel()
	a := startGroup(t, 1)[0]
	defer a.stop()
	absent, l := listen(t), listen(t)
	absent.Close()
	want := []Voter{a.log.cfg.Voters[0], {ID: "absent", Addr: absent.Addr().String()}, {ID: "c", Addr: l.Addr().String()}}
	c := startMember(t, t.TempDir(), "c", nil, l, &tape{})
	defer c.stop()
	until(t, "the other votes", func() bool {
		if done, _ := a.log.Settle(t.Context(), want); done {
			t.Fatal("done without a member")
		}
		voters, _ := a.log.Voters()
		return slices.Contains(voters, want[2])
	})
}
