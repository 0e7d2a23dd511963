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
