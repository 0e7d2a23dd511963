package hubnode

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/consensus"
	"github.com/spokefs/spokefs/fabric/hub"
	"github.com/spokefs/spokefs/fabric/hubnode/internal/datadir"
	"github.com/spokefs/spokefs/fabric/hubnode/internal/replica"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/state"
	"github.com/spokefs/spokefs/internal/base/retry"
	"github.com/spokefs/spokefs/storage/disk"
)

// Log is this node's end of a group's replicated log. consensus.Log documents the methods.
type Log interface {
	hub.Log
	// Anywhere returns the same log, except that proposals go to whichever node leads.
	Anywhere() hub.Log
	Leader() consensus.Voter
	Voters() ([]consensus.Voter, error)
	Settle(ctx context.Context, want []consensus.Voter) (done bool, err error)
	Hand(ctx context.Context, to consensus.Voter) error
	Removed(ctx context.Context) bool
	Close() error
}

// State is this node's replica of a group's state. state.Machine documents the methods.
type State interface {
	hub.State
	Applied() uint64
	Checkpoint(name string) error
	Forget(name string) error
	Close() error
}

// raftLog adapts consensus.Log to Log.
type raftLog struct{ *consensus.Log }

// Anywhere implements Log.
func (l raftLog) Anywhere() hub.Log { return consensus.Anywhere{Log: l.Log} }

// group is one Raft group at this node.
type group struct {
	log   Log
	state State
	gate  transferGate
}

// database identifies the database in which the group's state is stored now, or returns nil.
func (g *group) database() any {
	if stored, ok := g.state.(interface{ Database() any }); ok {
		return stored.Database()
	}
	return nil
}

// checkpoint saves the state under a name. It returns the database that the files are of, or nil if that is not known.
func (g *group) checkpoint(name string) (database any, _ error) {
	database = g.database()
	err := g.state.Checkpoint(name)
	if database != g.database() { // a snapshot from another node has replaced it meanwhile
		return nil, err
	}
	return database, err
}

// openGroup opens a group's state and then its log, which brings the state up to date. first lists the group's initial
// voters, and is empty if this node must wait to be added.
func (ms *membership) openGroup(
	dir disk.Dir, name string, first []consensus.Voter, apply func(v kv.View, index uint64, cmd []byte) []byte,
) (*group, error) {
	if ms.deps.OpenGroup != nil {
		log, machine, err := ms.deps.OpenGroup(name)
		if err != nil {
			return nil, err
		}
		return &group{log: log, state: machine}, nil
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
	return &group{log: raftLog{log}, state: machine}, nil
}

// leaderTimeout is how long an admin call waits for a leader.
const leaderTimeout = 30 * time.Second

// await retries a call while there is no leader, for up to leaderTimeout.
func await(ctx context.Context, call func(ctx context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, leaderTimeout)
	defer cancel()
	for {
		err := call(ctx)
		if fabric.CodeOf(err) != fabric.Unavailable {
			return err
		}
		if !retry.Sleep(ctx, 50*time.Millisecond) {
			return fmt.Errorf("the hub has no leader; it needs a majority of its nodes: %w", errors.Join(err, ctx.Err()))
		}
	}
}

// proposeIdempotent commits a command that may be applied more than once, also across a change of leader.
func (g *group) proposeIdempotent(ctx context.Context, cmd []byte) error {
	deposed := func(err error) bool { return fabric.CodeOf(err) == fabric.Unknown && ctx.Err() == nil }
	_, err := retry.Race(deposed, func() ([]byte, error) { return g.propose(ctx, cmd) })
	return err
}

// propose commits one command, waiting for a leader first. Unknown means that it may or may not have been applied.
func (g *group) propose(ctx context.Context, cmd []byte) (res []byte, err error) {
	err = await(ctx, func(ctx context.Context) error {
		res, err = g.log.Anywhere().Propose(ctx, cmd)
		return err
	})
	return res, err
}

// sync returns once this node has applied everything that was committed before the call.
func (g *group) sync(ctx context.Context) error {
	return await(ctx, func(ctx context.Context) error {
		err := g.log.Anywhere().Barrier(ctx)
		if fabric.CodeOf(err) == fabric.Unknown {
			return fabric.Unavailable // a barrier has no effect, so it is safe to retry
		}
		return err
	})
}

// close stops the log, then flushes and closes the state.
func (g *group) close() error { return errors.Join(g.log.Close(), g.closeState()) }

// closeState waits for the state's readers first, because calls may still be in flight when their server has stopped.
func (g *group) closeState() error {
	if replica, ok := g.state.(interface{ Retire() }); ok {
		replica.Retire()
	}
	return g.state.Close()
}
