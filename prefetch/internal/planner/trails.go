package planner

import "github.com/spokefs/spokefs/prefetch/internal/gate"

// A loader that repeats its order gives each worker the same files as before. So the two files that a thread has opened
// last tell its next, whatever other jobs do meanwhile.

const (
	// maxLinks is how many visits to a data set are remembered at least, and half as many as at most.
	maxLinks = 1 << 15
	// minTrail is how many of a reader's visits must have been foretold before more are fetched.
	minTrail = 2
	// maxTrailed bounds the predictions that one data set has waiting.
	maxTrailed = 4096
	// trailContext tells the gate these predictions from those of the history.
	trailContext = 1
)

// trails remembers which file followed each pair of files in one thread.
type trails struct {
	links, older map[[2]int32]int32
	predicted    fifo[trailed]
	cursor       fileCursor
}

// trailed is a file that a reader is expected to open in the given one of its visits.
type trailed struct {
	reader *reader
	visit  int
	file   int32
}

// trail is how far one reader has followed the links.
type trail struct {
	run   int      // visits in a row that they foretold
	ahead int      // files predicted beyond the last visit
	end   [2]int32 // the last two of those
	seq   uint32   // the data set's count of visits when the run began
}

func (t *trails) after(pair [2]int32) (file int32, ok bool) {
	if file, ok = t.links[pair]; !ok {
		file, ok = t.older[pair]
	}
	return file, ok
}

func (t *trails) link(pair [2]int32, file int32) {
	if t.links == nil || len(t.links) >= maxLinks {
		t.older, t.links = t.links, map[[2]int32]int32{}
	}
	t.links[pair] = file
}

// followTrail takes a reader's latest visit, which no order explains.
func (p *Planner) followTrail(s *dataSet, r *reader) {
	if r.process == 0 || r.visits < 3 {
		return
	}
	t, last := &s.trails, r.latest[len(r.latest)-3:]
	if file, ok := t.after([2]int32(last)); ok && file == last[2] && r.strayed > 1 {
		r.trail.run++
		r.trail.ahead = max(0, r.trail.ahead-1)
	} else {
		r.trail = trail{seq: s.seq}
	}
	t.link([2]int32(last), last[2])
	if r.trail.run < minTrail {
		return
	}
	if r.trail.ahead == 0 {
		r.trail.end = [2]int32(last[1:])
	}
	// The reader gets the part of the urgent visits that it has had of the latest.
	urgent := max(p.soon(s), int(min(p.space/8, p.link.Window(true))/s.meanSize()))
	lead := min(4*r.trail.run, 1+urgent*r.trail.run/int(max(1, s.seq-r.trail.seq)))
	for r.trail.ahead < lead && t.predicted.len() < maxTrailed {
		file, ok := t.after(r.trail.end)
		if !ok {
			return
		}
		r.trail.ahead++
		r.trail.end = [2]int32{r.trail.end[1], file}
		t.predicted.push(trailed{r, r.visits + r.trail.ahead, file})
	}
}

// pullTrailed takes the oldest of those predictions that its reader has neither reached nor refuted. The cache has no
// room for a further large file for each reader.
func (p *Planner) pullTrailed(s *dataSet, b *Batch) bool {
	for t := &s.trails; t.predicted.len() > 0; t.predicted.pop() {
		next := t.predicted.peek()
		if next.reader.visits >= next.visit || next.reader.trail.run == 0 || s.files[next.file].size > p.space/32 {
			continue
		}
		c := candidate{set: s, model: gate.Successor, context: trailContext, displaces: true}
		if v := p.pullFile(c, next.file, t.cursor.in(s.files[next.file].ino), b); v != refused {
			return v == issued
		}
	}
	return false
}
