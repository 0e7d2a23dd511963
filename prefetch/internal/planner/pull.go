package planner

import (
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/prefetch/internal/gate"
	"github.com/spokefs/spokefs/prefetch/internal/readahead"
)

// staleAfter is the pause in the reads of a file after which predictions within it are given up.
const staleAfter = 3 * time.Second

// pullQueued takes the earliest prediction within an open file.
func (p *Planner) pullQueued(s *dataSet, b *Batch) bool {
	for ; len(s.queue) > 0; s.queue.pop() {
		next := s.queue[0]
		un := &s.units[next.unit]
		f := &s.files[un.file]
		passed := un.visit == f.visits && (!next.rest || p.now.Sub(next.due) > p.link.Latency())
		if passed || !s.current(next.unit) || next.visit != f.visits || f.idle(p.now) > staleAfter {
			continue
		}
		if next.model == gate.Stream && !next.rest && p.isLoading(f) && p.roomForTensors(s) >= 1<<f.unitShift() {
			continue // it was queued before the load began
		}
		if b.Urgent && next.due.Sub(p.now) > p.horizon() {
			return false
		}
		if next.model == gate.Stream && next.context == readahead.MaxStrength && p.Paced() {
			return false
		}
		c := candidate{set: s, unit: next.unit, model: next.model, context: next.context, displaces: true, rest: un.visit == f.visits}
		if s.heads > 0 { // there is room for read-ahead beside the heads
			c.displaces, c.distance = false, residual
		}
		switch p.offer(c, b) {
		case issued:
			s.queue.pop()
			return true
		case blocked:
			return false
		}
	}
	return false
}

// pullFile offers the units of a file that are worth fetching, from *next on. It returns refused once there are no more.
func (p *Planner) pullFile(c candidate, n int32, next *int32, b *Batch) verdict {
	s := c.set
	for f := &s.files[n]; *next < f.units(); *next++ {
		c.unit = f.first + *next
		if c.headOnly && !s.inHead(c.unit) {
			break
		}
		if s.units[c.unit].slot != 0 || !s.template.wanted(s.rangeOf(c.unit), f.size) {
			continue
		}
		if v := p.offer(c, b); v != refused {
			return v
		}
	}
	*next = 0
	return refused
}

// pullScheduled takes the unit that a known order reads first.
func (p *Planner) pullScheduled(s *dataSet, b *Batch) bool {
	if len(s.orders.list) == 0 {
		return false
	}
	soon := p.soon(s)
	for {
		var best *schedule
		file, distance := int32(0), never
		for _, sched := range s.orders.list {
			if f, d, ok := sched.Peek(); ok && !sched.Dormant() && sched.offset()+d < distance {
				best, file, distance = sched, f, sched.offset()+d
			}
		}
		if best == nil {
			return false
		}
		// An epoch that has not begun may never begin, so only its first files are fetched. One pass
		// is not worth more of the cache than that either, nor is an order that the job keeps leaving.
		doubtful := best.waiting() || s.onePass() || !s.keepsToOrder()
		if distance > soon && (b.Urgent || doubtful && distance > best.offset()+s.orders.lead(best, soon)) {
			return false
		}
		c := candidate{set: s, model: best.model(), distance: distance, displaces: distance <= soon}
		if v := p.pullFile(c, file, &best.unit, b); v != refused {
			return v == issued
		}
		best.Advance()
	}
}

// soon returns how many of the next visits of each schedule are urgent.
func (p *Planner) soon(s *dataSet) int {
	byTime := p.horizon() / max(s.pace.interval, 10*time.Microsecond)
	mean := s.meanSize()
	return max(2, int(min(int64(byTime), 4*p.link.Window(true)/mean, p.space/4/mean))/s.orders.lanes())
}

// pullSuccessor takes what followed the present reads the last time they were made.
func (p *Planner) pullSuccessor(s *dataSet, b *Batch) bool {
	if s.orders.trusted() {
		return false
	}
	for ; ; p.history.Advance(s.group()) {
		e, ahead, ok := p.history.Peek(s.group())
		if !ok || ahead > 1 && int64(ahead)*s.successorSize(e.Size) > min(4*p.link.Window(true), p.space/4) {
			return false
		}
		owner, n := p.locate(e.Ino, e.Size, prefetch.NoSuffix)
		f := &owner.files[n]
		u := f.unitAt(e.Off)
		if f.visits != 0 && owner.units[u].visit == f.visits && f.idle(p.now) < revisitAfter {
			continue
		}
		c := candidate{set: owner, unit: u, model: gate.Successor, displaces: true}
		var v verdict
		if owner.isLoose() {
			v = p.offer(c, b)
		} else {
			v = p.pullFile(c, n, s.successor.in(f.ino), b)
		}
		if v != refused {
			return v == issued
		}
	}
}

// fileCursor is the next unit to offer of the file that a model has reached. A model that began the file anew while it
// is blocked would fetch the same cached units over and over, since they are let go at once.
type fileCursor struct {
	ino  fabric.Ino
	unit int32
}

// in returns the cursor's place in a file.
func (c *fileCursor) in(ino fabric.Ino) *int32 {
	if c.ino != ino {
		*c = fileCursor{ino: ino}
	}
	return &c.unit
}

// successorSize returns the bytes that one entry of the history stands for: a block, or a whole file of a data set.
func (s *dataSet) successorSize(fileSize int64) int64 {
	if s.isLoose() {
		return min(fileSize, 1<<wholeShift)
	}
	return fileSize
}

// pullWalk takes the next file of a directory walk: all of a small file, and the start of a large one. A walk
// that has read much gets enough of the start to keep the link busy until read-ahead takes over.
func (p *Planner) pullWalk(b *Batch) bool {
	for ; ; p.walker.Advance() {
		next, ok := p.walker.Peek()
		if !ok {
			return false
		}
		s, n := p.locate(next.Ino, next.Size, next.Kind)
		f := &s.files[n]
		if !s.isLoose() || f.visits != 0 && f.idle(p.now) < time.Minute {
			continue
		}
		head := max(1<<wholeShift, min(p.link.Window(true), s.account.Spare()))
		for at := p.walking.in(f.ino); f.first+*at <= f.unitAt(head-1); *at++ {
			if v := p.offer(candidate{set: s, unit: f.first + *at, model: gate.Walk, displaces: true}, b); v != refused {
				p.walked = p.walked || v == issued
				return v == issued
			}
		}
		p.walking = fileCursor{}
	}
}

// prepareWalk fetches the manifests of a walk's next files, so that their batches take one round trip instead of two.
func (p *Planner) prepareWalk() {
	if !p.walked {
		return
	}
	p.walked = false
	var ranges []Range
	for _, f := range p.walker.Upcoming(2*p.link.Window(true), 1<<wholeShift) {
		ranges = append(ranges, Range{Ino: f.Ino, Len: min(f.Size, p.link.Window(true))})
	}
	if len(ranges) > 0 {
		p.effects.Prepare(ranges)
	}
}

// epochCursor goes through a data set once per epoch in a scattered order, so that what it has fetched is a
// fair sample of the files, whatever order the job takes.
type epochCursor struct {
	offset, step int
	unit         int32
	done         bool
}

func (c *epochCursor) restart(offset int) { *c = epochCursor{offset: offset} }

func (c *epochCursor) file(files int) int32 {
	const prime = 2147483647 // has no factor in common with any number of files
	return int32((uint64(c.offset) + uint64(c.step)*prime) % uint64(files))
}

// pullResidual takes a file that the job has yet to read in this epoch.
func (p *Planner) pullResidual(s *dataSet, b *Batch) bool {
	eager, at := s.mode == prefetch.Eager, &s.cursor
	if at.done || !eager && (!s.confident() || s.orders.trusted() || !s.mayGuess()) {
		return false
	}
	c := candidate{set: s, model: gate.Epoch, distance: residual, headOnly: s.heads > 0}
	if s.epochs.Number == 1 {
		c.model = gate.Listing
	}
	if s.returns.habit != inEpochs {
		c.distance = never // only into free space
	}
	for ; at.step < len(s.files); at.step, at.unit = at.step+1, 0 {
		n := at.file(len(s.files))
		if s.epochs.Residual(n) || eager && !s.epochs.Read(n) {
			if v := p.pullFile(c, n, &at.unit, b); v != refused {
				return v == issued
			}
		}
	}
	at.done = true
	return false
}
