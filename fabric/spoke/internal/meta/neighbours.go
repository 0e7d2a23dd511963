package meta

import (
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/names"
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

// notes is what the node has seen of the use of one cached inode.
type notes struct {
	creates         createRun // only for a directory, except for the pause after a recall
	minHold         minHold
	removals        streak
	scannedChildren streak // subdirectories that were listed for a scan
	noScanUntil     fabric.Instant
	tooLargeToScan  bool
}

func (c *Cache) notesOf(ino fabric.Ino) *notes {
	if c.notes[ino] == nil {
		c.notes[ino] = &notes{}
	}
	return c.notes[ino]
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
	wanted func(ino fabric.Ino, n *names.Inode) bool

	found   []fabric.Ino
	visited int
}

// after searches the entries that follow a cookie, if the directory is completely cached. Call it without the lock.
func (q *neighbourSearch) after(dir fabric.Ino, cookie fabric.Cookie) {
	c := q.c
	for name, e := range c.entriesForGuesses(dir).From(fabric.Pos{After: cookie}) {
		if len(q.found) >= min(q.limit, maxNeighbours, c.cfg.Inodes/8) || q.visited >= maxVisited {
			return
		}
		q.visited++
		c.mu.Lock()
		d := c.table.KnownDir(dir)
		present := d.At(name).Ino == e.Ino
		if present && q.wanted(e.Ino, c.table.Known(e.Ino)) {
			q.found = append(q.found, e.Ino)
		}
		descend := present && q.deep && c.table.KnownDir(e.Ino) != nil
		c.mu.Unlock()
		if descend {
			q.after(e.Ino, 0)
		}
	}
}

// entriesForGuesses returns a complete directory's entries, whether or not they are valid.
func (c *Cache) entriesForGuesses(dir fabric.Ino) *names.EntryList {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.table.KnownEntries(dir)
}

func wantsOf(right rights.Right, inos []fabric.Ino) []rights.Want {
	var wants []rights.Want
	for _, ino := range slices.Compact(slices.Sorted(slices.Values(inos))) {
		wants = append(wants, rights.Want{Ino: ino, Right: right})
	}
	return wants
}
