package jumps

import (
	"math/bits"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/prefetch/internal/extent"
)

const (
	// passBurst is how many of the latest 16 samples must be repeats to end a pass.
	passBurst = 11
	// findOrder is how many samples it may take to find the order of new records.
	findOrder = 96
)

// pass is the jumps since a job's samples last came again.
type pass struct {
	first    int // its first jump
	previous int // the samples of the pass before; 0 if there was none
	// starts has the pages at which samples began. It is nil if there are too many to learn.
	starts  map[start]bool
	repeats uint16  // one bit per recent sample that was read before
	latest  [16]int // the jumps of those samples, the newest first

	samples   int
	strays    int // repeats that did not end the pass
	explained int // samples in learned records whose order was known
}

type start struct {
	ino  fabric.Ino
	page int64 // in units of extent.MinPage, because larger ones would confuse a sample with its neighbours
}

// addSample notes whether a jump repeats another. The reads of an index are left out, since they repeat within an epoch.
func (ps *pass) addSample(jump *Run) {
	if ps.starts == nil {
		return
	}
	copy(ps.latest[1:], ps.latest[:])
	ps.latest[0] = jump.jump
	ps.samples++
	ps.strays += int(ps.repeats >> 15)
	ps.repeats <<= 1
	at := jump.Off / extent.MinPage
	if ps.starts[start{jump.Ino, at - 1}] || ps.starts[start{jump.Ino, at}] || ps.starts[start{jump.Ino, at + 1}] {
		ps.repeats |= 1
	}
	ps.starts[start{jump.Ino, at}] = true
}

func (ps *pass) over() bool { return bits.OnesCount16(ps.repeats) >= passBurst }

// end returns the first jump of the next pass, once this one is over.
func (ps *pass) end() int { return max(ps.first, slices.Min(ps.latest[:bits.Len16(ps.repeats)])) }

// drawn reports whether a pass has more repeats than an epoch would.
func (ps *pass) drawn() bool { return ps.strays > 32+ps.samples/16 }

// DrawsAgain reports whether a job repeats samples without epochs.
func (t *Tracker) DrawsAgain() bool {
	return t.random && (t.drawn || t.pass.drawn())
}

// beginPass starts a pass at a jump.
func (t *Tracker) beginPass(first int) {
	t.drawn = t.pass.drawn()
	t.blend.endPass()
	t.pass = pass{first: first, previous: t.pass.samples, starts: map[start]bool{}}
	for _, jump := range t.jumps[first-t.dropped:] {
		if jump.Len > t.indexRead {
			t.pass.starts[start{jump.Ino, jump.Off / extent.MinPage}] = true
		}
	}
	t.forgetJumps(first)
}

// forgetJumps drops the jumps before one, except those that the next judgement needs.
func (t *Tracker) forgetJumps(before int) {
	if old := min(before-t.dropped, len(t.jumps)-judged); old > 0 {
		t.jumps = slices.Clone(t.jumps[old:])
		t.dropped += old
	}
}

// Teaches reports whether records should be learned from the pass that is over. known is set if the job has some.
func (t *Tracker) Teaches(known bool) bool {
	ps := &t.pass
	switch {
	case ps.previous > 0 && ps.drawn(): // random draws end a pass by chance, again and again
		return false
	case t.Blended():
		return false
	case !known:
		return true
	}
	interrupted := ps.samples < ps.previous*7/8
	return !interrupted && ps.samples-ps.explained > findOrder+ps.samples/8
}

// Bound gives up the pass if ranges repeat without epochs, and all passes if there are too many jumps. brief keeps passes short.
func (t *Tracker) Bound(tooMany, brief bool) {
	next := t.dropped + len(t.jumps)
	switch length := next - t.pass.first; {
	case t.pass.starts == nil || tooMany:
		t.pass = pass{}
		t.forgetJumps(next)
	case t.pass.strays > 32+length/4 || brief && length > 4*judged:
		t.beginPass(next)
	}
}

// Explain takes a sample that lay in learned records whose order was known.
func (t *Tracker) Explain() { t.pass.explained++ }

// PassOver reports whether the job's samples have begun to come again. NextPass must follow.
func (t *Tracker) PassOver() bool { return t.pass.over() }

// NextPass ends the pass that is over.
func (t *Tracker) NextPass() { t.beginPass(t.pass.end()) }

// Pass returns the jumps since the pass that is over began, and the place among them at which the next begins.
func (t *Tracker) Pass() (jumps []extent.Range, next int) {
	return t.jumps[t.pass.first-t.dropped:], t.pass.end() - t.pass.first
}

// Shuffled returns a copy of some jumps, without those in files that are read in order beside the shuffled ones.
func (t *Tracker) Shuffled(jumps []extent.Range) []extent.Range {
	return slices.DeleteFunc(slices.Clone(jumps), func(jump extent.Range) bool { return t.spread.unshuffled(jump.Ino) })
}
