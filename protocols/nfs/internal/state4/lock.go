package state4

import v4 "github.com/buildbarn/go-xdr/pkg/protocols/nfsv4"

// lockOwner finds or makes the state of a lock owner under an open.
func (t *Table) lockOwner(open *State, owner string) (*State, error) {
	if !open.Live() {
		return nil, Status(v4.NFS4ERR_BAD_STATEID)
	}
	if s := open.lockOwners[owner]; s != nil {
		return s, nil
	}
	s, err := t.add(open.Client, LockOwner, open.File, owner)
	if err != nil {
		return nil, err
	}
	s.Open = open
	if open.lockOwners == nil {
		open.lockOwners = map[string]*State{}
	}
	open.lockOwners[owner] = s
	return s, nil
}

// Locked records that an owner has got a lock. A new lock also ends the open's owners that have lost theirs.
func (t *Table) Locked(open *State, owner string, reclaim bool) (*State, error) {
	s, err := t.lockOwner(open, owner)
	if err != nil {
		return nil, err
	}
	s.holding = true
	s.lost = false
	s.nextVersion()
	for _, other := range open.lockOwners { // the order does not matter: each is judged alone
		if other.lost && !reclaim {
			t.Remove(other)
		}
	}
	return s, nil
}

// LockLost records that an owner could not reclaim a lock. Clients do not unlock such a lock, so the state stands for it
// until the file is closed or locked again.
func (t *Table) LockLost(open *State, owner string) error {
	s, err := t.lockOwner(open, owner)
	if err == nil && !s.holding {
		s.holding = true
		s.lost = true
	}
	return err
}

// Unlocked records an unlock. holding is whether the owner has locks left.
func (s *State) Unlocked(holding bool) {
	s.holding = holding
	s.nextVersion()
}

// Holding reports whether the lock manager has something of a lock owner.
func (s *State) Holding() bool { return s.holding }
