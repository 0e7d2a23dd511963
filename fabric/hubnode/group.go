package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/consensus"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/state"
	"github.com/spokefs/spokefs/storage/disk"
)

// group is one Raft group at this node: its log and its state. What is proposed here goes to whichever
// node leads.
type group struct {
	log   *consensus.Log
	state *state.Machine
}

// openGroup opens a group's state and then its log, which brings the state up to date. first are the
// members that begin the group; none if it has begun without this node.
func (h *Hub) openGroup(dir disk.Dir, name string, first []consensus.Voter, apply func(v kv.View, index uint64, cmd []byte) []byte) (*group, error) {
	stateDir, err := dir.Dir("state")
	if err != nil {
		return nil, err
	}
	logDir, err := dir.Dir("log")
	if err != nil {
		return nil, err
	}
	g := &group{}
	if g.state, err = state.Open(state.Config{Apply: apply}, stateDir); err != nil {
		return nil, err
	}
	deps := consensus.Deps{Disk: logDir, Stream: consensus.Alone(), Fatal: h.fatal, Slog: h.slog}
	if h.peers != nil {
		deps.Stream, deps.Relay = h.peers.mux.Layer(name), h.peers.mux.Layer(name+"/relay")
	}
	g.log, err = consensus.New(consensus.Config{Group: name, Node: h.who.ID, Voters: first}, g.state, deps)
	if err != nil {
		g.state.Close()
		return nil, err
	}
	return g, nil
}

// patience is how long an operator's call waits for a leader.
const patience = 30 * time.Second

// await makes a call of the log again while there is no leader, for as long as patience.
func await(ctx context.Context, call func(ctx context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for {
		err := call(ctx)
		if fabric.CodeOf(err) != fabric.Unavailable {
			return err
		}
		select {
		case <-time.After(50 * time.Millisecond):
		case <-ctx.Done():
			return fmt.Errorf("the hub has no leader, or less than half of its nodes: %w", errors.Join(err, ctx.Err()))
		}
	}
}

// propose proposes one command, once there is a leader. Unknown: it may have been carried out.
func (g *group) propose(ctx context.Context, cmd []byte) (res []byte, err error) {
	err = await(ctx, func(ctx context.Context) error {
		res, err = consensus.Anywhere{Log: g.log}.Propose(ctx, cmd)
		return err
	})
	return res, err
}

// sync returns once all is applied here that was answered before the call.
func (g *group) sync(ctx context.Context) error {
	return await(ctx, func(ctx context.Context) error {
		err := consensus.Anywhere{Log: g.log}.Barrier(ctx)
		if fabric.CodeOf(err) == fabric.Unknown {
			return fabric.Unavailable // a barrier does nothing: ask again
		}
		return err
	})
}

// close stops the log, then the state, which is flushed.
func (g *group) close() error { return errors.Join(g.log.Close(), g.state.Close()) }
