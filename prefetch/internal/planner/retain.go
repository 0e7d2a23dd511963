package planner

import (
	"math"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/prefetch/internal/model"
)

// Distances, in visits, for units whose place in the order is not known.
const residual, never = model.ThisEpoch, model.Never

// victimSample is the number of held units compared when one must go.
const victimSample = 24

// retains reports whether the planner knows better than the cache's own policy what to keep of a data set.
func (s *dataSet) retains() bool {
	return !s.isLoose() && !s.scattered() && !s.Orders.OnePass(s.epochs)
}

// limit returns the bytes that may be held after a fetch for a data set. Urgent fetches may reach into the margin
// that Space leaves for misses. For large files the others leave them more, or each miss would displace something.
func (p *Planner) limit(s *dataSet, urgent bool) int64 {
	switch {
	case urgent:
		return p.space + p.space/32
	case s.largeFiles():
		return p.space - min(p.link.Window(true), p.space/16)
	}
	return p.space
}

func (p *Planner) hold(s *dataSet, u int32) {
	s.held = append(s.held, u)
	s.units[u].slot = int32(len(s.held))
	p.countHeld(s, u, s.rangeOf(u).Len)
}

func (p *Planner) countHeld(s *dataSet, u int32, n int64) {
	if s.units[u].flags&inMemory != 0 {
		return
	}
	s.heldBytes += n
	p.held += n
	if s.units[u].flags&bulk != 0 {
		s.bulkBytes += n
	}
}

// letGo stops holding a unit. If it was fetched and never read, its model has wasted it.
func (p *Planner) letGo(s *dataSet, u int32, how Retention) {
	un := &s.units[u]
	if un.slot == 0 {
		return
	}
	if un.cost > 0 {
		s.account.Wasted(un.model, int64(un.cost))
		s.score.moved += float64(un.cost)
		p.gate.Learn(s.features(u, un.model, un.context), false)
		un.cost = 0
	}
	last := s.held[len(s.held)-1]
	s.held[un.slot-1], s.units[last].slot = last, un.slot
	s.held, un.slot = s.held[:len(s.held)-1], 0
	p.countHeld(s, u, -s.rangeOf(u).Len)
	un.flags &^= inMemory
	p.effects.Retain(s.realRange(u), how)
}

func (p *Planner) unholdAll(s *dataSet) {
	for i := len(s.held) - 1; i >= 0; i-- {
		if u := s.held[i]; s.units[u].flags&inFlight == 0 {
			p.letGo(s, u, Unhold)
		}
	}
}

// settle decides what becomes of a unit whose bytes a client has just received.
func (p *Planner) settle(s *dataSet, u int32, a *prefetch.Access) {
	un, r := &s.units[u], s.rangeOf(u)
	ended := a.Off+a.Len >= r.Off+r.Len
	switch {
	case un.flags&inFlight != 0:
		if ended {
			un.flags |= finished
		}
		return
	case un.slot != 0:
		if a.Op == prefetch.Wait { // something evicted it all the same
			p.effects.Retain(s.realRange(u), Rehold)
		}
	case s.blended():
		p.keepOfBlend(s, u)
		return
	case s.retains() && (ended || r.Off+r.Len-a.Off > 2*a.Len) && p.adoptable(s, u):
		p.hold(s, u)
		p.effects.Retain(s.realRange(u), Hold)
	case s.retains() && ended:
		p.pass(s, u)
		return
	default:
		return
	}
	if ended || !s.retains() {
		p.finish(s, u)
	}
}

// pass takes a unit that has been read and is not held. Left to the cache's own policy, it would count as reused data in the
// next epoch and crowd out the held units. A small file is released a little later, in case its visit goes on.
func (p *Planner) pass(s *dataSet, u int32) {
	s.passed.push(u)
	if s.passed.len() <= revisitGap && !s.largeFiles() {
		return
	}
	if u := s.passed.pop(); s.units[u].slot == 0 && s.current(u) {
		p.effects.Retain(s.realRange(u), Hold)
		p.effects.Retain(s.realRange(u), Release)
	}
}

// finish takes a held unit that has been read. It stays held until its space is wanted: what is read last in an
// epoch is then there at the start of the next.
func (p *Planner) finish(s *dataSet, u int32) {
	un := &s.units[u]
	if un.flags |= consumed; s.blended() {
		return
	}
	if !s.retains() {
		p.letGo(s, u, Unhold)
	} else if p.siteTransit > 0 || s.sliced() || un.flags&inMemory != 0 {
		p.release(s, u)
	} else if un.flags&spare == 0 {
		un.flags |= spare
		s.spares.push(u)
	}
}

// adoptable makes room for a unit that a client fetched itself. Only a head, or a file of a higher hit density, may take it
// from its own data set.
func (p *Planner) adoptable(s *dataSet, u int32) bool {
	n := s.rangeOf(u).Len
	if s.heads > 0 && s.inHead(u) {
		return p.makeRoom(s, model.Want{Distance: residual}, n)
	}
	// The room for urgent fetches would lie idle where no epoch and no order is followed.
	for limit := p.limit(s, !s.keepsToOrder() && s.Orders.Remaining() == 0); p.held+n > limit; {
		if s.heldBytes+n <= s.share && p.takeFromOthers(s) {
			continue
		}
		if !p.evictLesser(s, s.hitDensity(u)/densityLead) {
			return false
		}
	}
	return true
}

// need returns the visits until a held unit is read.
func (p *Planner) need(s *dataSet, u int32) int {
	un := &s.units[u]
	f := &s.files[un.file]
	read := un.visit == f.visits && un.flags&consumed != 0
	switch {
	case un.flags&inFlight != 0 || s.isLoose():
		return 0
	case read && s.justBegun(un.file, p.now):
		return 0
	case s.scattered():
		return residual
	case !read && f.visits != 0 && f.idle(p.now) < staleAfter: // its file is open
		return 0
	case un.cost > 0 && (model.SpecOf(un.model).Imminent || s.outlook(u) == model.Awaited):
		return 0
	}
	d := s.Orders.Distance(un.file)
	switch {
	case d != never && (s.keepsToOrder() || d <= 4*p.soon(s)):
		return max(d, 1)
	case s.heads > 0 && s.inHead(u):
		return residual
	case s.heads > 0:
		return never
	}
	if !s.Orders.Trusted() && s.returns.habit == inEpochs && s.epochs.Residual(un.file) {
		return residual
	}
	return never
}

// evict releases one unit of a data set that is needed after more than beyond visits.
func (p *Planner) evict(s *dataSet, beyond int) bool {
	if beyond != never && p.evictLesser(s, math.Inf(1)) {
		return true
	}
	// The queue of spares is enough for most calls. One that is needed again within reach is not spare any more.
	for reach := max(min(beyond, residual), p.reach(s)); s.spares.len() > 0; {
		u := s.spares.peek()
		if s.justBegun(s.units[u].file, p.now) {
			break
		}
		need := 0
		if s.units[u].slot != 0 {
			need = p.need(s, u)
		}
		if need == never && beyond == never {
			return false
		}
		s.units[s.spares.pop()].flags &^= spare
		if need > reach && need != residual {
			p.release(s, u)
			return true
		}
	}
	best, farthest := int32(-1), beyond
	for range min(victimSample, 2*len(s.held)) {
		u := s.held[p.rand(len(s.held))]
		if need := p.need(s, u); need > farthest {
			best, farthest = u, need
		}
	}
	if best < 0 {
		return false
	}
	p.releaseAround(s, best, farthest)
	return true
}

// releaseAround releases a unit, and those of its neighbours that are needed no sooner than after so many visits. A file
// with a gap costs its reader the same round trip as one that is missing.
func (p *Planner) releaseAround(s *dataSet, unit int32, visits int) {
	f := &s.files[s.units[unit].file]
	for u := max(f.first, unit-15); u < min(f.first+f.units(), unit+16); u++ {
		if u != unit && s.units[u].slot != 0 && p.need(s, u) >= visits {
			p.release(s, u)
		}
	}
	p.release(s, unit)
}

// evictLesser releases the unit of the lowest hit density in a sample, if that is below the given one.
func (p *Planner) evictLesser(s *dataSet, density float64) bool {
	if s.keepsToOrder() {
		return false
	}
	best := int32(-1)
	for range min(victimSample, 2*len(s.held)) {
		u := s.held[p.rand(len(s.held))]
		if m := s.hitDensity(u); m < density && p.need(s, u) == never {
			best, density = u, m
		}
	}
	s.noteLoss(density)
	if best >= 0 {
		p.releaseAround(s, best, never)
	}
	return best >= 0
}

func (p *Planner) release(s *dataSet, u int32) {
	p.letGo(s, u, Release)
	s.Orders.Refetch(s.units[u].file)
}

// refund takes a unit that will go unread, although its model was right.
func (s *dataSet) refund(u int32) {
	un := &s.units[u]
	s.account.Fetched(un.model, -int64(un.cost))
	s.uncharged += int64(un.cost)
	un.cost = 0
}

// Evicted takes files that somebody else has removed from the cache. Their data sets fetch nothing until they are used again.
func (p *Planner) Evicted(files []fabric.Ino) {
	gone := make(map[fabric.Ino]bool, len(files))
	for _, ino := range files {
		gone[ino] = true
	}
	for _, s := range append(slices.Clone(p.catalog.sets), p.catalog.loose) {
		for _, u := range slices.Backward(s.held) {
			if un := &s.units[u]; un.flags&inFlight == 0 && gone[s.realRange(u).Ino] {
				s.refund(u)
				p.release(s, u)
				s.evicted, s.score = true, score{}
				s.sweep = p.rand(1 << 30)
			}
		}
	}
}

// takeFromOthers releases a unit of the data set that is furthest over its share. s may be nil.
func (p *Planner) takeFromOthers(s *dataSet) bool {
	var most *dataSet
	for _, other := range p.catalog.sets {
		if other != s && other.heldBytes > other.share && (most == nil || other.heldBytes-other.share > most.heldBytes-most.share) {
			most = other
		}
	}
	return most != nil && p.evict(most, 0)
}

// looseRoom returns the bytes that may be held of files outside data sets. Bulk wants may take half of the space, and
// must not take that of read-ahead.
func (p *Planner) looseRoom() int64 {
	if p.catalog.loose.bulkBytes > 0 {
		return p.space * 3 / 4
	}
	return p.space / 4
}

// makeRoom frees n bytes for a want. What is needed soon may displace what is needed later, never the reverse.
func (p *Planner) makeRoom(s *dataSet, w model.Want, n int64) bool {
	if s.isLoose() && !w.Bulk && s.heldBytes+n > p.looseRoom() {
		return false
	}
	beyond := max(w.Distance, p.reach(s))
	if w.Displaces {
		beyond = w.Distance + p.soon(s)
	}
	for p.held+n > p.limit(s, w.Displaces) {
		if s.heldBytes+n <= s.share && p.takeFromOthers(s) || p.evict(s, beyond) {
			continue
		}
		if !w.Displaces || !p.takeFromOthers(s) && !p.displace(s, w) {
			return false
		}
	}
	return true
}

// displace releases a unit for an urgent want, whatever the shares are. A file that is open comes before any other.
func (p *Planner) displace(s *dataSet, w model.Want) bool {
	return slices.ContainsFunc(p.catalog.sets, func(o *dataSet) bool { return o != s && p.evict(o, p.soon(o)) }) ||
		model.SpecOf(w.Model).Lifetime == staleAfter && !s.isLoose() && p.evict(s, 0)
}

// maxInherited bounds the units that inherit looks for in the cache.
const maxInherited = 1 << 16

// inherit holds what is still cached of files that were read before the planner kept any, beginning with the last.
func (p *Planner) inherit(s *dataSet, files []int32) {
	asked := 0
	for _, n := range slices.Backward(files) {
		f := &s.files[n]
		for u := f.first; u < f.first+f.units(); u++ {
			r := s.realRange(u)
			if asked++; asked > maxInherited || p.held+r.Len > p.limit(s, false) || !s.retains() {
				return
			}
			if s.units[u].slot == 0 && s.units[u].visit != 0 && p.effects.Cached(r) {
				p.hold(s, u)
				p.effects.Retain(r, Hold)
				p.finish(s, u)
			}
		}
	}
}

// divideSpace gives each data set a share of the space in proportion to its worth, but no more than its size.
func (p *Planner) divideSpace() {
	var few [maxSets]*dataSet
	open := append(few[:0], p.catalog.sets...)
	left := max(0, p.space-p.catalog.loose.heldBytes)
	for len(open) > 0 {
		total := 0.0
		for _, s := range open {
			total += p.worth(s)
		}
		for _, s := range open {
			s.share = int64(float64(left) * p.worth(s) / total)
		}
		i := slices.IndexFunc(open, func(s *dataSet) bool { return s.bytes <= s.share })
		if i < 0 {
			return
		}
		open[i].share = open[i].bytes
		left -= open[i].bytes
		open = slices.Delete(open, i, i+1)
	}
}

// worth returns what it would cost a data set's job if its recent visits had all missed, in round trips. Under load, a third of
// the link's window takes about as long as one. A known order hides most of the delay, but its bytes still need the link.
func (p *Planner) worth(s *dataSet) float64 {
	delay := 1.0
	if s.Orders.Trusted() {
		delay = 0.2
	}
	return (s.pace.weight + 1) * s.pressure() * (delay + 3*float64(s.meanSize())/float64(p.link.Window(false)))
}
