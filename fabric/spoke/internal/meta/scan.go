package meta

import (
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/names"
)

// scanTracker notices programs that examine many files: by name, as git status does, or for their xattrs, as ls -l does.
type scanTracker struct {
	missedIn    [32]fabric.Ino // the directories of the latest names that only the hub could find
	misses      int
	listings    int // in progress
	xattrMisses streak
}

const (
	missesToList    = 3  // among the latest, in one directory
	maxScanListings = 64 // in progress

	// The content of a tiny file comes with its xattrs, so this bounds the bytes for which a caller waits.
	maxXattrBatchBytes = 512 << 10
)

// NoteNameFoundAtHub returns the directories to list in the background, once several names of one have taken a round trip each.
// EndScan must follow for each. If that has just happened to a sibling, siblings is the limit for SiblingsToScan.
func (c *Cache) NoteNameFoundAtHub(dir fabric.Ino) (list []fabric.Ino, siblings int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	t := &c.scans
	t.missedIn[t.misses%len(t.missedIn)] = dir
	t.misses++
	evidence := 0
	for _, ino := range t.missedIn {
		if ino == dir {
			evidence++
		}
	}
	now := c.env.Now()
	parent := c.table.Known(c.table.LastDir(dir))
	if parent != nil {
		evidence += c.notesOf(parent.Ino).scannedChildren.at(now)
	}
	if evidence < missesToList || !c.beginScanLocked(dir) {
		return nil, 0
	}
	list = []fabric.Ino{dir}
	if parent == nil || parent.Ino == dir {
		return list, 0
	}
	scanned := c.notesOf(parent.Ino).scannedChildren.add(now, c.cfg.Idle, 1)
	if scanned < 2 {
		return list, 0
	}
	if c.beginScanLocked(parent.Ino) {
		list = append(list, parent.Ino)
	}
	return list, 4 * scanned
}

// SiblingsToScan returns the directories after dir that are to be listed too. EndScan must follow for each.
func (c *Cache) SiblingsToScan(dir fabric.Ino, limit int) []fabric.Ino {
	c.mu.Lock()
	parent, cookie := c.table.LastPlace(dir)
	c.mu.Unlock()
	q := neighbourSearch{c: c, limit: limit, wanted: func(ino fabric.Ino, _ *names.Inode) bool { return c.beginScanLocked(ino) }}
	q.after(parent, cookie)
	q.after(parent, 0) // the program may go by name
	return q.found
}

// beginScanLocked reports whether a directory is to be listed. It is not if that was tried recently.
func (c *Cache) beginScanLocked(dir fabric.Ino) bool {
	n := c.table.Known(dir)
	if d := c.table.KnownDir(dir); n == nil || n.State().Type != fabric.TypeDir || d != nil && d.IsComplete() {
		return false
	}
	runs := c.notesOf(n.Ino)
	now := c.env.Now()
	if now < runs.noScanUntil || runs.tooLargeToScan || c.scans.listings >= maxScanListings {
		return false
	}
	runs.noScanUntil = now.Add(c.cfg.Shared)
	c.scans.listings++
	return true
}

// EndScan records the end of a directory's listing.
func (c *Cache) EndScan(dir fabric.Ino, tooLarge bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.scans.listings--
	if n := c.table.Known(dir); n != nil {
		c.notesOf(n.Ino).tooLargeToScan = tooLarge
	}
}

// WantsForXattrs returns the rights to ask for if a listing has brought an inode only in part: on it, and on the next such inodes.
func (c *Cache) WantsForXattrs(ino fabric.Ino) []rights.Want {
	room := int64(maxXattrBatchBytes)
	q := neighbourSearch{c: c, wanted: func(ino fabric.Ino, n *names.Inode) bool {
		if n == nil || !n.IsValid() || !n.State().Partial || !c.table.Valid(ino, rights.R) {
			return false
		}
		room -= min(n.State().Size, fabric.MaxInline)
		return room >= 0
	}}
	c.mu.Lock()
	if !q.wanted(ino, c.table.Known(ino)) {
		c.mu.Unlock()
		return nil
	}
	misses := c.scans.xattrMisses.add(c.env.Now(), c.cfg.Idle, 1)
	dir, cookie := c.table.LastPlace(ino)
	parent, dirCookie := c.table.LastPlace(dir)
	c.mu.Unlock()
	q.limit, q.deep = 32*misses*misses, misses > 1
	q.after(dir, cookie)
	if q.deep && parent != dir {
		q.after(parent, dirCookie)
	}
	if len(q.found) == 0 {
		return nil
	}
	return wantsOf(rights.R, append(q.found, ino))
}
