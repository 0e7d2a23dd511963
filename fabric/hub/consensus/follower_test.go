package consensus

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// membersNamed returns a configuration in which the follower "a" never stands for election.
func membersNamed(voters ...string) []byte {
	conf := raft.Configuration{Servers: []raft.Server{{Suffrage: raft.Nonvoter, ID: "a", Address: "a"}}}
	for _, id := range voters {
		conf.Servers = append(conf.Servers, raft.Server{ID: raft.ServerID(id), Address: raft.ServerAddress(id)})
	}
	return raft.EncodeConfiguration(conf)
}

// sendSnapshot sends a snapshot with the voter "new", whose state has the one command "copied". It must be accepted.
func (p peer) sendSnapshot(t *testing.T, to *member, index, term uint64) {
	t.Helper()
	data := fmt.Sprintf(`{"version":1,"checkpoint":"checkpoint-%016x","applied":%[1]d,"seen":%[1]d}`+"\ncopied", index)
	req := raft.InstallSnapshotRequest{
		RPCHeader: p.header(), SnapshotVersion: raft.SnapshotVersionMax, Term: term, LastLogIndex: index, LastLogTerm: term,
		Configuration: membersNamed("new"), ConfigurationIndex: index, Size: int64(len(data)),
	}
	var resp raft.InstallSnapshotResponse
	if err := p.InstallSnapshot("", to.log.transport.LocalAddr(), &req, &resp, strings.NewReader(data)); err != nil || !resp.Success {
		t.Fatalf("reply %+v, %v", resp, err)
	}
}

// sendCommands sends the entries after one, all of one term, and commits those up to an index.
func (p peer) sendCommands(t *testing.T, to *member, after, term, commit uint64, cmds ...string) {
	t.Helper()
	req := raft.AppendEntriesRequest{Term: term, PrevLogEntry: after, PrevLogTerm: term, LeaderCommitIndex: commit}
	for i, cmd := range cmds {
		req.Entries = append(req.Entries, commandEntry(after+1+uint64(i), term, cmd))
	}
	p.send(t, to, req)
}

func (m *member) applies(t *testing.T, index uint64, want ...string) {
	t.Helper()
	until(t, "the entries are applied", func() bool { return m.log.appliedIndex() >= index })
	if got := m.machine.all(); !slices.Equal(got, want) {
		t.Errorf("applied %q, want %q", got, want)
	}
}

func TestALateSnapshotTakesNothingBack(t *testing.T) {
	t.Parallel()
	follower, leader := startMember(t, t.TempDir(), "a", nil, listen(t), &tape{}), newPeer(t)
	defer follower.stop()
	leader.sendSnapshot(t, follower, 5, 1)
	leader.sendCommands(t, follower, 5, 1, 7, "six", "seven", "acknowledged")
	follower.applies(t, 7, "copied", "six", "seven")
	for _, index := range []uint64{3, 5, 6, 8} { // before its snapshot, that one, an applied entry, and a stored one
		leader.sendSnapshot(t, follower, index, 1)
		leader.sendCommands(t, follower, index, 1, 0) // as the leader goes on
	}
	leader.sendCommands(t, follower, 8, 1, 9, "nine")
	follower.applies(t, 9, "copied", "six", "seven", "acknowledged", "nine")
}

func TestALateAppendBringsNoFormerMembersBack(t *testing.T) {
	t.Parallel()
	dir, machine, leader := t.TempDir(), &tape{}, newPeer(t)
	follower := startMember(t, dir, "a", nil, listen(t), machine)
	leader.sendSnapshot(t, follower, 5, 1)
	follower.stop()
	follower = startMember(t, dir, "a", nil, listen(t), machine)
	defer follower.stop()
	first := &raft.Log{Index: 1, Term: 1, Type: raft.LogConfiguration, Data: membersNamed("former")}
	leader.send(t, follower, raft.AppendEntriesRequest{Term: 1, Entries: []*raft.Log{first}})
	if voters, err := follower.log.Voters(); err != nil || len(voters) != 1 || voters[0].ID != "new" {
		t.Errorf("the voters are %v, %v", voters, err)
	}
	leader.sendCommands(t, follower, 3, 1, 6, "four", "five", "six")
	follower.applies(t, 6, "copied", "six")
}

func TestAFollowerContinuesAfterASnapshotWithinItsLostEntries(t *testing.T) {
	t.Parallel()
	for _, index := range []uint64{2, 4} {
		follower, leader := startMember(t, t.TempDir(), "a", nil, listen(t), &tape{}), newPeer(t)
		defer follower.stop()
		leader.sendCommands(t, follower, 0, 1, 0, "lost", "lost", "lost", "lost")
		leader.sendSnapshot(t, follower, index, 2)
		if last, err := follower.log.wal.LastIndex(); last != 0 || err != nil {
			t.Errorf("the log ends at %d: %v", last, err)
		}
		leader.sendCommands(t, follower, index, 2, index+1, "next")
		follower.applies(t, index+1, "copied", "next")
	}
}

// raft's goroutines for replication outlive the term, and read the log without a lock.
func TestADeposedLeaderSendsNothing(t *testing.T) {
	t.Parallel()
	follower, old := startMember(t, t.TempDir(), "a", nil, listen(t), &tape{}), newPeer(t)
	defer follower.stop()
	store, to := newStore(t), follower.log.transport.LocalAddr()
	network := transport{NetworkTransport: old.NetworkTransport, cfg: Config{}.WithDefaults(), store: store, catchUps: &catchUps{}}
	request := func(index, term uint64) *raft.AppendEntriesRequest {
		return &raft.AppendEntriesRequest{
			RPCHeader: old.header(), Term: 1, PrevLogEntry: index - 1, PrevLogTerm: 1, Entries: []*raft.Log{commandEntry(index, term, "x")},
		}
	}
	var resp raft.AppendEntriesResponse
	if err := errors.Join(store.SetUint64(termKey, 1), network.AppendEntries("a", to, request(1, 1), &resp)); err != nil {
		t.Fatal(err)
	}
	stream, err := network.AppendEntriesPipeline("a", to)
	if err = errors.Join(err, store.SetUint64(termKey, 2)); err != nil {
		t.Fatal(err)
	}
	defer stream.Close()
	if err := network.AppendEntries("a", to, request(2, 2), &resp); !errors.Is(err, errDeposed) {
		t.Errorf("a single message ends with %v", err)
	}
	if _, err := stream.AppendEntries(request(2, 2), &resp); !errors.Is(err, errDeposed) {
		t.Errorf("a pipelined message ends with %v", err)
	}
}

func TestASnapshotCountsOnlyOnceItsNamesAreSynced(t *testing.T) {
	machine := &tape{}
	snaps, err := openSnapshots(t.TempDir(), machine, hclog.NewNullLogger())
	if err != nil {
		t.Fatal(err)
	}
	for i, failure := range []error{os.ErrInvalid, nil} {
		var synced []os.DirEntry
		snaps.syncDir = func(path string) error {
			synced, _ = os.ReadDir(path)
			return failure
		}
		sink, err := snaps.Create(raft.SnapshotVersionMax, 1, 1, raft.Configuration{}, 0, newPeer(t))
		state, taken := newFSM(machine).Snapshot()
		if err := errors.Join(err, taken); err != nil {
			t.Fatal(err)
		}
		err = state.Persist(sink)
		if all, _ := snaps.List(); len(all) != i || len(synced) != 2 || !errors.Is(err, failure) {
			t.Errorf("%d snapshots after a sync of %v that ended with %v: %v", len(all), synced, failure, err)
		}
	}
}
