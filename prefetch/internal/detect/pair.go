package detect

import "github.com/spokefs/spokefs/fabric"

// pair tells two class folders from two data sets. Only among class folders does one thread go back and forth at random:
// the threads of two jobs keep to one directory each, and one that reads images and their masks takes turns.
type pair struct {
	dirs  [2]fabric.Ino  // the first two subdirectories that were seen
	last  map[uint32]int // by thread, which of them it was in
	moves [2][2]int      // from one to another, or to the same
	opens int            // that were considered; it is set to pairOpens once the question is decided
}

const (
	// pairOpens is how many opens are considered.
	pairOpens = 4 * window
	// minMoves is how often each of the four moves must be made.
	minMoves = 2
)

// visit takes a thread's open in a subdirectory, and reports whether that has shown the two to be class folders.
func (p *pair) visit(dir fabric.Ino, thread uint32) bool {
	if thread == 0 {
		return false
	}
	if p.opens >= pairOpens {
		p.last = nil
		return false
	}
	p.opens++
	if p.opens == 1 {
		p.dirs[0], p.last = dir, map[uint32]int{}
	}
	to := 0
	if dir != p.dirs[0] {
		to = 1
	}
	if p.dirs[to] != 0 && p.dirs[to] != dir { // a third
		p.opens = pairOpens
		return false
	}
	p.dirs[to] = dir
	if from, ok := p.last[thread]; ok {
		p.moves[from][to]++
	}
	p.last[thread] = to
	if min(p.moves[0][0], p.moves[0][1], p.moves[1][0], p.moves[1][1]) < minMoves {
		return false
	}
	p.opens = pairOpens
	return true
}
