package hubnode

import (
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/hub"
	"github.com/spokefs/spokefs/fabric/hub/consensus"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/datadir"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/raftgroup"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/replica"
	"github.com/spokefs/spokefs/fabric/hub/state"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/storage/disk"
)

// Log is this node's end of a group's replicated log. consensus.Log documents the methods.
type Log = raftgroup.Log

// State is this node's replica of a group's state. state.Machine documents the methods.
type State = raftgroup.State

// raftLog adapts consensus.Log to Log.
type raftLog struct{ *consensus.Log }

// Anywhere implements Log.
func (l raftLog) Anywhere() hub.Log { return consensus.Anywhere{Log: l.Log} }

// openGroup opens a group's state and then its log, which brings the state up to date. first lists the group's initial
// voters, and is empty if this node must wait to be added.
func (ms *membership) openGroup(
	dir disk.Dir, name string, first []consensus.Voter, apply func(v kv.View, index uint64, cmd []byte) []byte,
) (*raftgroup.Group, error) {
	if ms.deps.OpenGroup != nil {
		log, machine, err := ms.deps.OpenGroup(name)
		if err != nil {
			return nil, err
		}
		return &raftgroup.Group{Log: log, State: machine}, nil
	}
	stateDir, err := dir.Dir("state")
	if err != nil {
		return nil, err
	}
	logDir, err := dir.Dir("log")
	if err != nil {
		return nil, err
	}
	term, err := datadir.ReadNumber(ms.dir, datadir.TermFile)
	if err != nil {
		return nil, err
	}
	machine, err := state.Open(state.Config{
		Apply: replica.Sealable(apply), Cache: ms.cfg.StateCache.Bytes, Shared: ms.stateCache, MemTable: uint64(ms.shares.MemTable),
	}, stateDir)
	if err != nil {
		return nil, err
	}
	deps := consensus.Deps{Disk: logDir, Stream: consensus.Alone(), Fatal: ms.fatal, LowOnSpace: ms.space.Low, Slog: ms.slog}
	if ms.peers != nil {
		deps.Stream = ms.peers.mux.Layer(name)
		deps.Relay = ms.peers.mux.Layer(name + "/relay")
	}
	log, err := consensus.New(consensus.Config{Group: name, Node: ms.self.ID, Voters: first, AfterTerm: fabric.Term(term)}, machine, deps)
	if err != nil {
		machine.Close()
		return nil, err
	}
	return &raftgroup.Group{Log: raftLog{log}, State: machine}, nil
}
