package meta

import (
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/rights"
)

// NoteNameFoundAtHub returns the directories to list in the background, once several names of one have taken a round trip each.
// EndScan must follow for each. If that has just happened to a sibling, siblings is the limit for SiblingsToScan.
func (c *Cache) NoteNameFoundAtHub(dir fabric.Ino) (list []fabric.Ino, siblings int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.guesses.NoteNameFoundAtHub(dir)
}

// SiblingsToScan returns the directories after dir that are to be listed too. EndScan must follow for each.
func (c *Cache) SiblingsToScan(dir fabric.Ino, limit int) []fabric.Ino {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.guesses.SiblingsToScan(dir, limit)
}

// EndScan records the end of a directory's listing.
func (c *Cache) EndScan(dir fabric.Ino, tooLarge bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.guesses.EndScan(dir, tooLarge)
}

// WantsForXattrs returns the rights to ask for if a listing has brought an inode only in part: on it, and on the next such inodes.
func (c *Cache) WantsForXattrs(ino fabric.Ino) []rights.Want {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.guesses.WantsForXattrs(ino)
}
