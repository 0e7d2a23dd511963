package guess

import (
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/rights"
)

// Programs such as ls -l, git status and rm -r do the same to one file after another. Once the node has seen a few such
// calls wait for the hub, it asks for a file's neighbours together with the file.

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

const (
	maxNeighbours = 512               // that one request asks for
	maxVisited    = 8 * maxNeighbours // entries that one search looks at
)

// neighbourSearch collects inodes in the order in which a walk of the cached tree meets them.
type neighbourSearch struct {
	runs  *Runs
	limit int
	deep  bool // it descends into subdirectories
	// take decides whether an inode is collected, and may record that. The inode need not be cached.
	take func(fabric.Ino) bool

	found   []fabric.Ino
	visited int
}

// after searches the entries that follow a cookie, if the directory is completely cached.
func (s *neighbourSearch) after(dir fabric.Ino, cookie fabric.Cookie) {
	g := s.runs
	entries := g.names.KnownEntries(dir)
	g.sort(entries)
	for name, e := range entries.From(fabric.Pos{After: cookie}) {
		if len(s.found) >= min(s.limit, maxNeighbours, g.cfg.Inodes/8) || s.visited >= maxVisited {
			return
		}
		s.visited++
		if g.names.KnownDir(dir).At(name).Ino != e.Ino { // it has changed during a sort
			continue
		}
		if s.take(e.Ino) {
			s.found = append(s.found, e.Ino)
		}
		if s.deep && g.names.KnownDir(e.Ino) != nil {
			s.after(e.Ino, 0)
		}
	}
}

func wantsOf(right rights.Right, inos []fabric.Ino) (wants []rights.Want) {
	for _, ino := range slices.Compact(slices.Sorted(slices.Values(inos))) {
		wants = append(wants, rights.Want{Ino: ino, Right: right})
	}
	return wants
}
