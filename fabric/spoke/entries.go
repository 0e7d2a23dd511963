package spoke

import (
	"cmp"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/rights"
)

// size returns the number of entries kept for a directory.
func (d *directory) size() int {
	if d.partial != nil {
		return len(d.entries) + len(d.partial.seen)
	}
	return len(d.entries)
}

// boundEntries is told that up to n entries were learnt, and forgets those of the least used directories if all
// are too many. It counts them only after an eighth of the limit. mu is held.
func (s *Spoke) boundEntries(n int) {
	if s.uncounted += n; s.uncounted <= s.cfg.Entries/8 {
		return
	}
	s.uncounted = 0
	over := -s.cfg.Entries
	var dirs []fabric.Ino
	for ino, d := range s.dirs {
		if d.size() > 0 {
			over, dirs = over+d.size(), append(dirs, ino)
		}
	}
	if over <= 0 {
		return
	}
	slices.SortFunc(dirs, func(a, b fabric.Ino) int { return cmp.Compare(s.dirs[a].used, s.dirs[b].used) })
	for ; over > 0; dirs = dirs[1:] {
		over -= s.dirs[dirs[0]].size()
		delete(s.dirs, dirs[0])
		if s.valid(dirs[0], rights.D) {
			s.openDir(dirs[0]) // D stays, so no grant will come to do this
		}
	}
}
