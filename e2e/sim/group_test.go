package sim

import (
	"context"
	"errors"
	"sync"

	"github.com/spokefs/spokefs/fabric/hub"
	"github.com/spokefs/spokefs/fabric/hub/consensus"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// This file replaces Raft and Pebble for hubnode.

// replica is a group's committed state at one hub node. It implements hubnode.State.
type replica struct {
	machine func(v kv.View, index uint64, cmd []byte) []byte

	mu sync.Mutex // guards the fields below
	kv kv.Mem
	// view shares its memory with kv, which is copied before a change if view has readers.
	view    *kv.Mem
	readers int
	applied uint64
	// committed, if set, sees the state after each command.
	committed func(*kv.Mem)
}

func (s *replica) apply(index uint64, cmd []byte) []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.readers > 0 {
		s.kv = *s.kv.Clone()
	}
	s.view, s.readers, s.applied = nil, 0, index
	if s.committed != nil {
		defer s.committed(&s.kv)
	}
	return s.machine(&s.kv, index, cmd)
}

func (s *replica) View() (kv.View, func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.view == nil {
		s.view = new(s.kv)
	}
	v := s.view
	s.readers++
	return v, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.view == v {
			s.readers--
		}
	}
}

func (s *replica) Applied() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.applied
}

func (s *replica) Checkpoint(string) error { return errors.ErrUnsupported }
func (s *replica) Compact() error          { return errors.ErrUnsupported }
func (s *replica) Forget(string) error     { return errors.ErrUnsupported }
func (s *replica) Close() error            { return nil } // it outlives the process

func applyNamespace(v kv.View, index uint64, cmd []byte) []byte {
	c, err := namespace.DecodeCommand(cmd)
	if err != nil {
		return namespace.AppendResult(nil, &namespace.Result{Verdict: namespace.Refused})
	}
	res := namespace.Apply(v, index, c)
	return namespace.AppendResult(nil, &res)
}

// fixedGroup implements hubnode.Log for a log whose voters never change and whose leader the simulation chooses.
// A follower does not forward proposals.
type fixedGroup struct {
	hub.Log
	leader func() int
}

func (g fixedGroup) Anywhere() hub.Log                                       { return g.Log }
func (g fixedGroup) Voters() ([]consensus.Voter, error)                      { return nil, errors.ErrUnsupported }
func (g fixedGroup) Settle(context.Context, []consensus.Voter) (bool, error) { return false, nil }
func (g fixedGroup) Hand(context.Context, consensus.Voter) error             { return errors.ErrUnsupported }
func (g fixedGroup) Removed(context.Context) bool                            { return false }
func (g fixedGroup) Close() error                                            { return nil }

func (g fixedGroup) Leader() consensus.Voter {
	if i := g.leader(); i >= 0 {
		return consensus.Voter{ID: hubName(i)}
	}
	return consensus.Voter{}
}

// scratch implements hubnode.Scratch.
type scratch struct{ kv.Mem }

func (*scratch) Close() error { return nil }
