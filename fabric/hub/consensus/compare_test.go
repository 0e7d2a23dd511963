package consensus

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
)

// View implements Machine.
func (m *tape) View() (kv.View, func()) {
	v := &kv.Mem{}
	for i, cmd := range m.all() {
		v.Set(fmt.Append(nil, i), []byte(cmd))
	}
	return v, func() {}
}

func digests(t *testing.T, m *member) (all []Digest) {
	t.Helper()
	until(t, "the voters are compared", func() bool {
		var err error
		all, err = m.log.Digests(t.Context())
		return err == nil
	})
	return all
}

func TestVotersAreComparedAtOneIndexUnderLoad(t *testing.T) {
	t.Parallel()
	ms := startSteadyGroup(t, 3)
	leader := ms[0]
	if _, err := leader.log.Propose(t.Context(), []byte("first")); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	var writers sync.WaitGroup
	defer writers.Wait()
	defer cancel()
	for range 4 {
		writers.Go(func() {
			for ctx.Err() == nil {
				leader.log.Propose(ctx, []byte("more"))
			}
		})
	}
	for _, m := range ms {
		all := digests(t, m)
		for _, d := range all {
			if d.Err != nil || d.Sum == "" || d.Sum != all[0].Sum {
				t.Fatalf("equal voters have %+q", all)
			}
		}
	}

	ms[1].machine.mu.Lock()
	ms[1].machine.cmds[0] = "stray"
	ms[1].machine.mu.Unlock()
	if all := digests(t, ms[0]); all[0].Sum != all[2].Sum || all[1].Sum == all[0].Sum || all[1].Err != nil {
		t.Errorf("after the second voter has changed: %+q", all)
	}
}

func TestVotersThatCannotBeComparedAreNamed(t *testing.T) {
	t.Parallel()
	ms := startGroup(t, 3)
	defer stopAll(ms[:2])
	ms[2].stop()
	all := digests(t, ms[0])
	if all[0].Sum == "" || all[0].Sum != all[1].Sum || all[2].Err == nil {
		t.Errorf("%+q", all)
	}
}

func TestAVoterIsComparedAfterItsRestart(t *testing.T) {
	t.Parallel()
	leader := startSteadyGroup(t, 2)[0]
	voters, err := leader.log.Voters()
	if err != nil {
		t.Fatal(err)
	}
	other := voters[slices.IndexFunc(voters, func(v Voter) bool { return v.ID != leader.log.cfg.Node })]
	for range 3 { // as its last process has left them
		ours, theirs := net.Pipe()
		theirs.Close()
		leader.log.relay.put(&line{addr: other.Addr, Conn: ours, r: bufio.NewReader(ours)})
	}
	if all := digests(t, leader); all[0].Err != nil || all[1].Err != nil {
		t.Errorf("%+q", all)
	}
}

func TestAStopSplitsABatch(t *testing.T) {
	entries := []*raft.Log{commandEntry(1, 1, "a"), commandEntry(3, 1, "b"), commandEntry(4, 1, "c")}
	f := newFSM(&tape{})
	defer f.stops.close()
	want := map[uint64][]string{1: nil, 2: {"a"}, 3: {"a"}, 4: {"a", "b"}}
	for index := range want {
		if err := f.stops.add(index); err != nil {
			t.Fatal(err)
		}
	}
	if results := f.ApplyBatch(entries); len(results) != 3 || string(slices.Concat(results[2].([][]byte)...)) != "3:c" {
		t.Errorf("results %q", results)
	}
	for index, cmds := range want {
		v, _ := (&tape{cmds: cmds}).View()
		sum, _ := digestOf(t.Context(), v)
		if got, err := f.stops.digest(t.Context(), index); err != nil || !slices.Equal(got, sum) {
			t.Errorf("the stop at %d is not of %q: %v", index, cmds, err)
		}
	}
	if err := f.stops.add(4); !errors.Is(err, fabric.Stale) {
		t.Errorf("a stop in the past: %v", err)
	}
}
