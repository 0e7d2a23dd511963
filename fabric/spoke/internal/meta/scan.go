package meta

import (
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/guess"
)

// This file asks package guess what to fetch before a program needs it.

// Scan is a directory that is worth listing in the background. End must follow.
type Scan struct {
	Dir   fabric.Ino
	Pages int // the most that may be listed

	c          *Cache
	forCreates bool // it comes from NoteCreateAtHub, and not from lookups
	siblings   int  // the limit for Siblings
}

func (c *Cache) scansOf(dirs []fabric.Ino) (scans []*Scan) {
	for _, dir := range dirs {
		scans = append(scans, &Scan{Dir: dir, Pages: guess.ListPages, c: c})
	}
	return scans
}

// NoteNameFoundAtHub counts a name that has taken a round trip, and returns the scans that this makes worthwhile.
func (c *Cache) NoteNameFoundAtHub(dir fabric.Ino) []*Scan {
	c.mu.Lock()
	defer c.mu.Unlock()
	dirs, siblings := c.guesses.NoteNameFoundAtHub(dir)
	scans := c.scansOf(dirs)
	if siblings > 0 {
		scans[0].siblings = siblings
	}
	return scans
}

// NoteCreateAtHub counts a create that could not be deferred, and returns the scan of its directory if one is worthwhile, or nil.
func (c *Cache) NoteCreateAtHub(dir fabric.Ino) *Scan {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.names.Ensure(dir)
	isWorthListing := c.guesses.NoteCreateAtHub(dir)
	if !isWorthListing {
		return nil
	}
	return &Scan{Dir: dir, Pages: 1, c: c, forCreates: true}
}

// HasSiblings reports whether Siblings may return anything.
func (s *Scan) HasSiblings() bool { return s.siblings > 0 }

// Siblings returns the scans of the next directories. It may have to sort their parent's entries.
func (s *Scan) Siblings() []*Scan {
	s.c.mu.Lock()
	defer s.c.mu.Unlock()
	return s.c.scansOf(s.c.guesses.SiblingsToScan(s.Dir, s.siblings))
}

// End records the end of the listing.
func (s *Scan) End(tooLarge bool) {
	s.c.mu.Lock()
	defer s.c.mu.Unlock()
	switch {
	case !s.forCreates:
		s.c.guesses.EndScan(s.Dir, tooLarge)
	case tooLarge:
		s.c.guesses.NoteTooLarge(s.Dir)
	}
}

// WantsForXattrs returns the rights to ask for if a listing has brought an inode only in part: on it, and on the next such inodes.
func (c *Cache) WantsForXattrs(ino fabric.Ino) []rights.Want {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.guesses.WantsForXattrs(ino)
}
