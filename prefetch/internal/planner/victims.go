package planner

import (
	"math"

	"github.com/spokefs/spokefs/prefetch/internal/model"
)

// Distances, in visits, for units whose place in the order is not known.
const residual, never = model.ThisEpoch, model.Never

// victimSample is the number of held units compared when one must go.
const victimSample = 24

// makeRoom frees n bytes for a want. What is needed soon may displace what is needed later, never the reverse.
func (rt *retainer) makeRoom(s *dataSet, w model.Want, n int64) bool {
	if s.isLoose() && !w.Bulk && s.heldBytes+n > rt.looseRoom() {
		return false
	}
	beyond := max(w.Distance, rt.reach(s))
	if w.Displaces {
		beyond = w.Distance + rt.soon(s)
	}
	for rt.held+n > rt.limit(s, w.Displaces) {
		if rt.reclaimShare(s, n) {
			continue
		}
		if rt.evict(s, beyond) {
			continue
		}
		if !w.Displaces {
			return false
		}
		if !rt.displace(s, w) {
			return false
		}
	}
	return true
}

// displace releases a unit for an urgent want: of a data set that is over its share, or else whatever the shares are. A file that
// is open comes before any other.
func (rt *retainer) displace(s *dataSet, w model.Want) bool {
	if rt.takeFromOthers(s) {
		return true
	}
	for _, other := range rt.catalog.sets {
		if other == s {
			continue
		}
		if rt.evict(other, rt.soon(other)) {
			return true
		}
	}
	forOpenFile := model.SpecOf(w.Model).Lifetime == staleAfter
	if !forOpenFile || s.isLoose() {
		return false
	}
	return rt.evict(s, 0)
}

// adoptable makes room for a unit that a client fetched itself. Only a head, or a file of a higher hit density, may take it
// from its own data set.
func (rt *retainer) adoptable(s *dataSet, u int32) bool {
	n := s.rangeOf(u).Len
	if s.heads > 0 && s.inHead(u) {
		return rt.makeRoom(s, model.Want{Distance: residual}, n)
	}
	// The room for urgent fetches would lie idle where no epoch and no order is followed.
	for limit := rt.limit(s, !s.keepsToOrder() && s.forecast().Remaining() == 0); rt.held+n > limit; {
		if rt.reclaimShare(s, n) {
			continue
		}
		if !rt.evictLesser(s, s.hitDensity(u)/densityLead) {
			return false
		}
	}
	return true
}

// reclaimShare is takeFromOthers for a data set that stays within its share with n more bytes. For any other it reports false.
func (rt *retainer) reclaimShare(s *dataSet, n int64) bool {
	if s.heldBytes+n > s.share {
		return false
	}
	return rt.takeFromOthers(s)
}

// takeFromOthers releases a unit of the data set that is furthest over its share. s may be nil.
func (rt *retainer) takeFromOthers(s *dataSet) bool {
	var most *dataSet
	var mostExcess int64
	for _, other := range rt.catalog.sets {
		if excess := other.heldBytes - other.share; other != s && excess > mostExcess {
			most, mostExcess = other, excess
		}
	}
	if most == nil {
		return false
	}
	return rt.evict(most, 0)
}

// need returns the visits until a held unit is read.
func (rt *retainer) need(s *dataSet, u int32) int {
	un := &s.units[u]
	f := &s.files[un.file]
	read := un.visit == f.visits && un.flags&consumed != 0
	switch {
	case un.flags&inFlight != 0 || s.isLoose():
		return 0
	case read && s.justBegun(un.file, rt.now):
		return 0
	case s.scattered():
		return residual
	case !read && f.visits != 0 && f.idle(rt.now) < staleAfter: // its file is open
		return 0
	case un.cost > 0 && (model.SpecOf(un.model).Imminent || s.outlook(u) == model.Awaited):
		return 0
	}
	d := s.forecast().NextUse(un.file)
	switch {
	case d != never && (s.keepsToOrder() || d <= 4*rt.soon(s)):
		return max(d, 1)
	case s.heads > 0 && s.inHead(u):
		return residual
	case s.heads > 0:
		return never
	}
	if !s.forecast().Trusted() && s.returns.habit == inEpochs && s.epochs.Residual(un.file) {
		return residual
	}
	return never
}

// evict releases one unit of a data set that is needed after more than beyond visits.
func (rt *retainer) evict(s *dataSet, beyond int) bool {
	if beyond != never {
		if rt.evictLesser(s, math.Inf(1)) {
			return true
		}
	}
	// The queue of spares is enough for most calls. One that is needed again within reach is not spare any more.
	for reach := max(min(beyond, residual), rt.reach(s)); s.spares.len() > 0; {
		u := s.spares.peek()
		if s.justBegun(s.units[u].file, rt.now) {
			break
		}
		need := 0
		if s.units[u].slot != 0 {
			need = rt.need(s, u)
		}
		if need == never && beyond == never {
			return false
		}
		s.units[s.spares.pop()].flags &^= spare
		if need > reach && need != residual {
			rt.release(s, u)
			return true
		}
	}
	best, farthest := int32(-1), beyond
	for range min(victimSample, 2*len(s.held)) {
		u := s.held[rt.rand(len(s.held))]
		if need := rt.need(s, u); need > farthest {
			best, farthest = u, need
		}
	}
	if best < 0 {
		return false
	}
	rt.releaseAround(s, best, farthest)
	return true
}

// releaseAround releases a unit, and those of its neighbours that are needed no sooner than after so many visits. A file
// with a gap costs its reader the same round trip as one that is missing.
func (rt *retainer) releaseAround(s *dataSet, unit int32, visits int) {
	f := &s.files[s.units[unit].file]
	for u := max(f.first, unit-15); u < min(f.first+f.units(), unit+16); u++ {
		if u != unit && s.units[u].slot != 0 && rt.need(s, u) >= visits {
			rt.release(s, u)
		}
	}
	rt.release(s, unit)
}

// evictLesser releases the unit of the lowest hit density in a sample, if that is below the given one.
func (rt *retainer) evictLesser(s *dataSet, density float64) bool {
	if s.keepsToOrder() {
		return false
	}
	best := int32(-1)
	for range min(victimSample, 2*len(s.held)) {
		u := s.held[rt.rand(len(s.held))]
		if m := s.hitDensity(u); m < density && rt.need(s, u) == never {
			best, density = u, m
		}
	}
	rt.noteLoss(s, density)
	if best >= 0 {
		rt.releaseAround(s, best, never)
	}
	return best >= 0
}
