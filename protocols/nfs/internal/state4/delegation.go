package state4

// Delegate gives a client a read delegation. It returns nil if the file is contended, a limit is reached, the client has
// one already, or it has failed to return one.
func (t *Table) Delegate(c *Client, f File) *State {
	if c.revoked > 0 || c.DelegationOn(f) != nil || t.conflicts(f.FileID, Share{Access: Read, Deny: Write}, nil) {
		return nil
	}
	s, err := t.add(c, Delegation, f, "")
	if err != nil {
		return nil
	}
	s.nextVersion()
	t.files[f.FileID].delegations[s] = true
	return s
}

// DelegationOn returns a client's delegation of a file, or nil.
func (c *Client) DelegationOn(f File) *State {
	return c.byHandle[f.Handle][stateName{kind: Delegation}]
}

// Delegations returns those of a file, other than the ones of except, which may be nil.
func (t *Table) Delegations(id FileID, except *Client) (all []*State) {
	if f := t.files[id]; f != nil {
		for s := range f.delegations { // the order does not matter: the result is a set
			if s.Client != except {
				all = append(all, s)
			}
		}
	}
	return all
}

// Recall marks a delegation as wanted back, and reports whether the client has yet to be told.
func (s *State) Recall() bool {
	first := !s.recalled
	s.recalled = true
	return first
}

// Recalled reports whether a delegation is wanted back.
func (s *State) Recalled() bool { return s.recalled }

// Revoke ends all delegations of a client that has failed to return one, so that it delays writers only once. Their
// stateids stay until the client frees them.
func (t *Table) Revoke(c *Client) {
	for _, s := range c.states { // the order does not matter: all are revoked
		if s.Kind == Delegation && !s.revoked {
			t.revoke(s)
		}
	}
}

func (t *Table) revoke(s *State) {
	t.end(s)
	s.revoked = true
	s.Client.revoked++
}

// TakeBack forgets a delegation that its client has given up, also if it was revoked meanwhile.
func (t *Table) TakeBack(c *Client, id StateID) {
	if s := c.states[id.Number]; s != nil && s.Kind == Delegation && id.Boot == s.id.Boot {
		t.Remove(s)
	}
}

// HasRevoked reports whether a client has revoked delegations to free.
func (c *Client) HasRevoked() bool { return c.revoked > 0 }
