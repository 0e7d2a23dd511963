package state4

import v4 "github.com/buildbarn/go-xdr/pkg/protocols/nfsv4"

// Access is a set of uses of a file.
type Access uint32

// The uses, with the protocol's values.
const (
	Read  Access = v4.OPEN4_SHARE_ACCESS_READ
	Write Access = v4.OPEN4_SHARE_ACCESS_WRITE
)

// Share is what an open does with a file, and what it denies to others.
type Share struct{ Access, Deny Access }

// Share returns what an open has.
func (s *State) Share() Share { return s.share }

func (t *Table) setShare(s *State, share Share) {
	f := t.files[s.File.FileID]
	if s.share.Deny != 0 {
		f.denying--
	}
	if share.Deny != 0 {
		f.denying++
	}
	s.share = share
}

// conflicts reports whether a share is at odds with an open other than own, which may be nil.
func (t *Table) conflicts(id FileID, share Share, own *State) bool {
	f := t.files[id]
	if f == nil || f.denying == 0 && share.Deny == 0 {
		return false
	}
	for other := range f.opens { // the order does not matter: any conflict will do
		if other != own && (other.share.Deny&share.Access != 0 || other.share.Access&share.Deny != 0) {
			return true
		}
	}
	return false
}

// CheckOpen returns the error that Open would return now.
func (t *Table) CheckOpen(c *Client, f File, owner string, share Share) error {
	own := c.byHandle[f.Handle][stateName{Open, owner}]
	switch {
	case t.conflicts(f.FileID, share, own):
		return Status(v4.NFS4ERR_SHARE_DENIED)
	case own == nil:
		return t.CheckRoom(c, Open)
	}
	return nil
}

// Open records an open, or adds to the one that the owner has.
func (t *Table) Open(c *Client, f File, owner string, share Share) (s *State, err error) {
	if err := t.CheckOpen(c, f, owner, share); err != nil {
		return nil, err
	}
	if s = c.byHandle[f.Handle][stateName{Open, owner}]; s == nil {
		if s, err = t.add(c, Open, f, owner); err != nil {
			return nil, err
		}
		s.Open = s
		t.files[f.FileID].opens[s] = true
	}
	t.setShare(s, Share{s.share.Access | share.Access, s.share.Deny | share.Deny})
	s.nextVersion()
	return s, nil
}

// Downgrade reduces an open to a part of what it has.
func (t *Table) Downgrade(s *State, share Share) error {
	if share.Access == 0 || share.Access&^s.share.Access != 0 || share.Deny&^s.share.Deny != 0 {
		return Status(v4.NFS4ERR_INVAL)
	}
	t.setShare(s, share)
	s.nextVersion()
	return nil
}

// CheckUse returns an error unless a file may be read or written under a state, which is nil for a caller without one.
// An open for writing may read, because clients fill the rest of a page that way.
func (t *Table) CheckUse(s *State, id FileID, use Access) error {
	var open *State
	if s != nil {
		open = s.Open
		if use == Write && (open == nil || open.share.Access&Write == 0) {
			return Status(v4.NFS4ERR_OPENMODE)
		}
	}
	if t.conflicts(id, Share{Access: use}, open) {
		return Status(v4.NFS4ERR_LOCKED)
	}
	return nil
}
