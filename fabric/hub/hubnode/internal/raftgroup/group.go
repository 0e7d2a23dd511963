// Package raftgroup is a hub node's end of one Raft group: the system group, or that of a namespace.
package raftgroup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/hub"
	"github.com/spokefs/spokefs/fabric/hub/consensus"
	"github.com/spokefs/spokefs/internal/retry"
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
	Compact() error
	Forget(name string) error
	Close() error
}

// Group is one Raft group at this node.
type Group struct {
	Names
	Log   Log
	State State
	Gate  TransferGate
}

// Names says which group one is, and where it is stored.
type Names struct {
	Namespace string // "" for the system group, which has no packs
	Stream    string // in the standby's bucket
	Dir       string // below the data directory
}

// database identifies the database in which the group's state is stored now, or returns nil.
func (g *Group) database() any {
	if stored, ok := g.State.(interface{ Database() any }); ok {
		return stored.Database()
	}
	return nil
}

// Checkpoint saves the state under a name. It returns the database that the files are of, or nil if that is not known.
func (g *Group) Checkpoint(name string) (database any, _ error) {
	database = g.database()
	if g.Namespace == "" { // the system group's files could still have a secret that was sealed or removed
		if err := g.State.Compact(); err != nil {
			return nil, err
		}
	}
	err := g.State.Checkpoint(name)
	if database != g.database() { // a snapshot from another node has replaced it meanwhile
		return nil, err
	}
	return database, err
}

// leaderTimeout is how long an admin call waits for a leader.
const leaderTimeout = 30 * time.Second

// Await retries a call while there is no leader, for up to leaderTimeout.
func Await(ctx context.Context, call func(ctx context.Context) error) error {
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

// ProposeIdempotent commits a command that may be applied more than once, also across a change of leader.
func (g *Group) ProposeIdempotent(ctx context.Context, cmd []byte) error {
	deposed := func(err error) bool { return fabric.CodeOf(err) == fabric.Unknown && ctx.Err() == nil }
	_, err := retry.Race(deposed, func() ([]byte, error) { return g.Propose(ctx, cmd) })
	return err
}

// Propose commits one command, waiting for a leader first. Unknown means that it may or may not have been applied.
func (g *Group) Propose(ctx context.Context, cmd []byte) (res []byte, err error) {
	err = Await(ctx, func(ctx context.Context) error {
		res, err = g.Log.Anywhere().Propose(ctx, cmd)
		return err
	})
	return res, err
}

// Sync returns once this node has applied everything that was committed before the call.
func (g *Group) Sync(ctx context.Context) error {
	return Await(ctx, func(ctx context.Context) error {
		err := g.Log.Anywhere().Barrier(ctx)
		if fabric.CodeOf(err) == fabric.Unknown {
			return fabric.Unavailable // a barrier has no effect, so it is safe to retry
		}
		return err
	})
}

// Close stops the log, then flushes and closes the state.
func (g *Group) Close() error { return errors.Join(g.Log.Close(), g.CloseState()) }

// CloseState waits for the state's readers first, because calls may still be in flight when their server has stopped.
func (g *Group) CloseState() error {
	if replica, ok := g.State.(interface{ Retire() }); ok {
		replica.Retire()
	}
	return g.State.Close()
}

// HasVoter reports whether a node votes, as far as this one knows.
func (g *Group) HasVoter(id string) bool {
	voters, _ := g.Log.Voters()
	return slices.ContainsFunc(voters, func(v consensus.Voter) bool { return v.ID == id })
}
