package consensus

import (
	"errors"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
)

func newStore(t *testing.T) *durable {
	w, err := wal.Open(t.TempDir(), wal.WithSegmentSize(4096))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { w.Close() })
	return &durable{WAL: w, disk: newDiskWatch()}
}

func TestAHalfStoredVoteIsNoVoteOfItsTerm(t *testing.T) {
	d := newStore(t)
	err := errors.Join(d.SetUint64(voteTermKey, 1), d.Set(voteCandidateKey, []byte("a")), d.SetUint64(voteTermKey, 2))
	if err != nil {
		t.Fatal(err)
	}
	if term, err := d.GetUint64(voteTermKey); term != 1 {
		t.Errorf("the vote for a is one of term %d, %v", term, err)
	}
}

// This ties the keys and the order of the writes to those of the library.
func TestAVoteIsStored(t *testing.T) {
	t.Parallel()
	m := startGroup(t, 1)[0]
	defer m.stop()
	awaitLeader(t, m)
	term, _ := m.log.wal.GetUint64(voteTermKey)
	candidate, _ := m.log.wal.Get(voteCandidateKey)
	stored, _ := m.log.wal.GetUint64(termKey)
	if term != m.log.raft.CurrentTerm() || stored != term || string(candidate) != m.log.Leader().Addr {
		t.Errorf("a vote for %q in term %d", candidate, term)
	}
}

// The node stops when it has stored the leader's snapshot, and has not emptied its log yet.
func TestAFollowerContinuesAfterACrashDuringARestore(t *testing.T) {
	t.Parallel()
	for _, index := range []uint64{2, 9} { // within the old log, and beyond it
		dir, leader, machine := t.TempDir(), newPeer(t), &tape{}
		follower := startMember(t, dir, "a", nil, listen(t), machine)
		old := []*raft.Log{commandEntry(1, 1, "lost"), commandEntry(2, 1, "lost"), commandEntry(3, 1, "lost")}
		leader.send(t, follower, raft.AppendEntriesRequest{Term: 1, Entries: old})
		follower.stop()

		machine.Apply([]uint64{index}, [][]byte{[]byte("copied")})
		files, err := raft.NewFileSnapshotStoreWithLogger(filepath.Join(dir, "snapshots"), 2, hclog.NewNullLogger())
		if err != nil {
			t.Fatal(err)
		}
		sink, err := files.Create(raft.SnapshotVersionMax, index, 2, raft.Configuration{}, 0, leader)
		if err != nil {
			t.Fatal(err)
		}
		state, err := newFSM(machine).Snapshot()
		if err = errors.Join(err, state.Persist(sink)); err != nil {
			t.Fatal(err)
		}

		follower = startMember(t, dir, "a", nil, listen(t), machine)
		next := []*raft.Log{commandEntry(index+1, 2, "next")}
		leader.send(t, follower, raft.AppendEntriesRequest{Term: 2, PrevLogEntry: index, PrevLogTerm: 2, Entries: next, LeaderCommitIndex: index + 1})
		until(t, "the entry is applied", func() bool { return slices.Equal(machine.all(), []string{"copied", "next"}) })
		follower.stop()
	}
}

// fullPipeline has no room, and nobody reads its replies.
type fullPipeline struct {
	raft.AppendPipeline
	closed chan struct{}
}

func (p fullPipeline) AppendEntries(*raft.AppendEntriesRequest, *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	<-p.closed
	return nil, raft.ErrPipelineShutdown
}

func (p fullPipeline) Close() error {
	close(p.closed)
	return nil
}

func TestAStuckPipelineIsClosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := pipeline{AppendPipeline: fullPipeline{closed: make(chan struct{})}, store: &durable{disk: newDiskWatch()}}
		if _, err := p.AppendEntries(&raft.AppendEntriesRequest{}, nil); !errors.Is(err, raft.ErrPipelineShutdown) {
			t.Errorf("the send ends with %v", err)
		}
	})
}
