package meta

import (
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/rights"
)

// Programs such as ls -l, git status and rm -r do the same to one file after another. Once the node has seen a few such
// calls wait for the hub, it asks for a file's neighbours together with the file. All of this is only a guess, on which
// no answer depends.

// streak counts events that follow each other closely. The zero value has seen none.
type streak struct {
	until  fabric.Instant
	length int
}

func (s *streak) at(now fabric.Instant) int {
	if now >= s.until {
		return 0
	}
	return s.length
}

// add counts n events, and returns the new length. The streak ends if none follows within gap.
func (s *streak) add(now fabric.Instant, gap time.Duration, n int) int {
	s.length = s.at(now) + n
	s.until = now.Add(gap)
	return s.length
}

// dirRuns is what programs have lately done in one directory.
type dirRuns struct {
	removals        streak
	scannedChildren streak // subdirectories that were listed for a scan
	noScanUntil     fabric.Instant
	tooLargeToScan  bool
}

func (n *inode) dirRuns() *dirRuns {
	if n.runs == nil {
		n.runs = &dirRuns{}
	}
	return n.runs
}

const (
	maxNeighbours = 512               // that one request asks for
	maxVisited    = 8 * maxNeighbours // entries that one search looks at
)

// neighbourSearch collects inodes in the order in which a walk of the cached tree meets them.
type neighbourSearch struct {
	c     *Cache
	limit int
	deep  bool // it descends into subdirectories
	// wanted is called with the lock held. n is nil if the inode is not cached.
	wanted func(ino fabric.Ino, n *inode) bool

	found   []fabric.Ino
	visited int
}

// after searches the entries that follow a cookie, if the directory is completely cached. Call it without the lock.
func (q *neighbourSearch) after(dir fabric.Ino, cookie fabric.Cookie) {
	c := q.c
	for e := range c.entriesForGuesses(dir).from(fabric.Pos{After: cookie}) {
		if len(q.found) >= min(q.limit, maxNeighbours, c.cfg.Inodes/8) || q.visited >= maxVisited {
			return
		}
		q.visited++
		c.mu.Lock()
		d := c.table.dirs[dir]
		present := d != nil && d.entries[e.name].ino == e.ino
		if present && q.wanted(e.ino, c.table.inodes[e.ino]) {
			q.found = append(q.found, e.ino)
		}
		descend := present && q.deep && c.table.dirs[e.ino] != nil
		c.mu.Unlock()
		if descend {
			q.after(e.ino, 0)
		}
	}
}

// entriesForGuesses returns a complete directory's entries, whether or not they are valid.
func (c *Cache) entriesForGuesses(dir fabric.Ino) *entryList {
	c.mu.Lock()
	defer c.mu.Unlock()
	d := c.table.dirs[dir]
	if d == nil || !d.complete {
		return &entryList{}
	}
	return d.list(false)
}

// lastKnownAt returns the inode that is cached under a name, or 0. It checks no right.
func (m *table) lastKnownAt(dir fabric.Ino, name string) fabric.Ino {
	if d := m.dirs[dir]; d != nil {
		return d.entries[name].ino
	}
	return 0
}

// placeOf returns the directory in which an inode was last found, and the cookie of its entry, as far as they are cached.
func (m *table) placeOf(ino fabric.Ino) (dir fabric.Ino, cookie fabric.Cookie) {
	if n := m.inodes[ino]; n != nil && m.dirs[n.parent] != nil {
		return n.parent, m.dirs[n.parent].entries[n.name].cookie
	}
	return m.parentOf(ino), 0
}

func wantsOf(right rights.Right, inos []fabric.Ino) []rights.Want {
	var wants []rights.Want
	for _, ino := range slices.Compact(slices.Sorted(slices.Values(inos))) {
		wants = append(wants, rights.Want{Ino: ino, Right: right})
	}
	return wants
}
