package state4

import (
	v4 "github.com/buildbarn/go-xdr/pkg/protocols/nfsv4"

	"github.com/spokefs/spokefs/fabric"
)

// StateID is a stateid: the name of a State, and a version of it. Version 0 stands for the current one.
type StateID struct {
	Version, Boot uint32
	Number        uint64
}

// Kind says what a State is. Kinds combine into sets.
type Kind uint8

// The kinds of states.
const (
	Open Kind = 1 << iota
	LockOwner
	Delegation
	AnyKind = Open | LockOwner | Delegation
)

// FileID is the same through all portals that show a file.
type FileID struct {
	Namespace uint64
	Ino       fabric.Ino
}

// File is a file as one portal shows it.
type File struct {
	FileID
	Portal string
	Handle fabric.Handle
}

// file is what all clients have on one file.
type file struct {
	opens       map[*State]bool
	denying     int // opens with a share reservation
	delegations map[*State]bool
}

type stateName struct {
	kind  Kind
	owner string
}

// State is what a stateid stands for. Its exported fields never change.
type State struct {
	Kind   Kind
	Client *Client
	File   File
	Owner  string
	Open   *State // itself, or the open of a lock owner; nil for a delegation

	id StateID

	share      Share             // of an open
	lockOwners map[string]*State // of an open

	holding bool // a lock owner has locks, or has lost some
	lost    bool // a lock owner's reclaim has failed

	recalled, revoked bool // of a delegation
}

// ID returns the current stateid.
func (s *State) ID() StateID { return s.id }

func (s *State) nextVersion() { s.id.Version = max(s.id.Version+1, 1) }

// Live reports whether the state is still in force.
func (s *State) Live() bool { return s.Client.states[s.id.Number] == s && !s.revoked }

// usage counts states. Delegations have a limit of their own, so that they never take the room of an open.
type usage struct{ delegations, others int }

func (u *usage) of(k Kind) *int {
	if k == Delegation {
		return &u.delegations
	}
	return &u.others
}

// CheckRoom returns an error unless a client may have one more state of a kind.
func (t *Table) CheckRoom(c *Client, k Kind) error {
	switch {
	case c.gone:
		return Status(v4.NFS4ERR_EXPIRED)
	case *t.usage.of(k) >= t.limits.States || *c.usage.of(k) >= max(t.limits.States/4, 1):
		return Status(v4.NFS4ERR_NOSPC)
	}
	return nil
}

// add makes a state at version 0.
func (t *Table) add(c *Client, k Kind, f File, owner string) (*State, error) {
	if err := t.CheckRoom(c, k); err != nil {
		return nil, err
	}
	t.serial++
	s := &State{Kind: k, Client: c, File: f, Owner: owner, id: StateID{Boot: t.boot, Number: t.serial}}
	c.states[t.serial] = s
	*c.usage.of(k)++
	*t.usage.of(k)++
	if k == LockOwner {
		return s, nil
	}
	if c.byHandle[f.Handle] == nil {
		c.byHandle[f.Handle] = map[stateName]*State{}
	}
	c.byHandle[f.Handle][stateName{k, owner}] = s
	if t.files[f.FileID] == nil {
		t.files[f.FileID] = &file{opens: map[*State]bool{}, delegations: map[*State]bool{}}
	}
	return s, nil
}

// Remove forgets a state, if it is still there. An open takes its lock owners with it.
func (t *Table) Remove(s *State) {
	c := s.Client
	if c.states[s.id.Number] != s {
		return
	}
	for _, owner := range s.lockOwners { // the order does not matter: all are removed
		t.Remove(owner)
	}
	delete(c.states, s.id.Number)
	*c.usage.of(s.Kind)--
	*t.usage.of(s.Kind)--
	if s.revoked {
		c.revoked--
	} else {
		t.end(s)
	}
}

// end takes a state off its file.
func (t *Table) end(s *State) {
	t.ended.States = append(t.ended.States, s)
	if s.Kind == LockOwner {
		delete(s.Open.lockOwners, s.Owner)
		return
	}
	own := s.Client.byHandle[s.File.Handle]
	if delete(own, stateName{s.Kind, s.Owner}); len(own) == 0 {
		delete(s.Client.byHandle, s.File.Handle)
	}
	t.setShare(s, Share{})
	f := t.files[s.File.FileID]
	delete(f.opens, s)
	delete(f.delegations, s)
	if len(f.opens)+len(f.delegations) == 0 {
		delete(t.files, s.File.FileID)
	}
}

// Abandon ends what a client has on a handle that is refused to it. A delegation must not end unnoticed, or the client would
// go on using it. It is left to be recalled, and revoked if the client is already trying to return it.
func (t *Table) Abandon(c *Client, h fabric.Handle) {
	for _, s := range c.byHandle[h] { // the order does not matter: each is judged by itself
		if s.Kind != Delegation {
			t.Remove(s)
		} else if s.recalled {
			t.revoke(s)
		}
	}
}

// Uses reports whether a client has an open or a delegation on a handle.
func (c *Client) Uses(h fabric.Handle) bool { return c.byHandle[h] != nil }

// Test returns an error unless a stateid is the client's and in force.
func (c *Client) Test(id StateID) error {
	s := c.states[id.Number]
	switch {
	case s == nil || id.Boot != s.id.Boot:
		return Status(v4.NFS4ERR_BAD_STATEID)
	case s.revoked:
		return Status(v4.NFS4ERR_DELEG_REVOKED)
	case id.Version == 0 || id.Version == s.id.Version:
		return nil
	case int32(id.Version-s.id.Version) < 0:
		return Status(v4.NFS4ERR_OLD_STATEID)
	}
	return Status(v4.NFS4ERR_BAD_STATEID)
}

// Find returns the state of a stateid, which must belong to the handle and be of one of the kinds.
func (c *Client) Find(id StateID, h fabric.Handle, kinds Kind) (*State, error) {
	if err := c.Test(id); err != nil {
		return nil, err
	}
	if s := c.states[id.Number]; s.File.Handle == h && s.Kind&kinds != 0 {
		return s, nil
	}
	return nil, Status(v4.NFS4ERR_BAD_STATEID)
}

// Free forgets a lock owner without locks, or a revoked delegation.
func (t *Table) Free(c *Client, id StateID) error {
	if err := c.Test(id); err != nil && err != Status(v4.NFS4ERR_DELEG_REVOKED) {
		return err
	}
	s := c.states[id.Number]
	if !s.revoked && (s.Kind != LockOwner || s.holding) {
		return Status(v4.NFS4ERR_LOCKS_HELD)
	}
	t.Remove(s)
	return nil
}
