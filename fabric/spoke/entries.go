package spoke

import (
	"cmp"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/rights"
)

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
		if len(d.entries) > 0 {
			over, dirs = over+len(d.entries), append(dirs, ino)
		}
	}
	if over <= 0 {
		return
	}
	slices.SortFunc(dirs, func(a, b fabric.Ino) int { return cmp.Compare(s.dirs[a].used, s.dirs[b].used) })
	for ; over > 0; dirs = dirs[1:] {
		over -= len(s.dirs[dirs[0]].entries)
		delete(s.dirs, dirs[0])
		if s.valid(dirs[0], rights.D) {
			s.openDir(dirs[0]) // D stays, so no grant will come to do this
		}
	}
}
