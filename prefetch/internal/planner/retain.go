package planner

import (
	"math"
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/prefetch/internal/follow"
	"github.com/spokefs/spokefs/prefetch/internal/gate"
	"github.com/spokefs/spokefs/prefetch/internal/model"
)

// Distances, in visits, for units whose place in the order is not known.
const residual, never = model.ThisEpoch, model.Never

// victimSample is the number of held units compared when one must go.
const victimSample = 24

// retainer shares the cache among the data sets, and decides which of their units stay in it. It fetches nothing.
// Its count of held bytes is the sum of those of all data sets, including forgotten ones that still have fetches in flight.
type retainer struct {
	*env
	catalog *catalog
	link    linkEstimates
	gate    outcomes

	space, held int64 // the bytes that may be held, by the last tick, and those that are
	siteTransit int64 // the result of TransitRoom, or 0 without peers
}

// linkEstimates is what has been measured of the link.
type linkEstimates interface {
	Window(urgent bool) int64
	Latency() time.Duration
	Measured() (bandwidth int64, rtt time.Duration)
	Settled() bool
}

// outcomes learns whether fetched bytes were read.
type outcomes interface {
	Learn(f gate.Features, used bool)
}

// holdings is the retainer's state of one data set. The slot of each unit in held points back to it, and all other slots are 0.
type holdings struct {
	held      []int32     // units, in no order
	heldBytes int64       // of those, without the ones that have the flag inMemory
	bulkBytes int64       // the part of them with the flag bulk
	share     int64       // its bytes of the cache; it may hold more until another data set needs the room
	spares    fifo[int32] // units that were read to their end while held, the oldest first; some may have been let go since
	passed    fifo[int32] // read lately, and not held
	transit   transit
	densities densities
	bestLink  int64   // the highest bandwidth measured while it was read
	heads     int64   // how much of the start of each file is kept, in headSteps; 0 if files are kept whole
	slicing   slicing // of its records
	evicted   bool    // files were removed from the cache, and nobody has read or planned since
}

func (h *holdings) addFile() { h.densities.heat = append(h.densities.heat, 0) }

// tick divides the space again, and gives back what no longer fits.
func (rt *retainer) tick() {
	rt.space = rt.effects.Space(rt.held)
	rt.divideSpace()
	rt.planTransit()
	for _, s := range rt.catalog.sets {
		rt.sizeHeads(s)
	}
	for rt.held > rt.limit(nil, true) {
		if !rt.takeFromOthers(nil) {
			break
		}
	}
}

// retains reports whether the planner knows better than the cache's own policy what to keep of a data set.
func (s *dataSet) retains() bool {
	return !s.isLoose() && !s.scattered() && !s.forecast().OnePass(s.epochs)
}

// limit returns the bytes that may be held after a fetch for a data set. Urgent fetches may reach into the margin
// that Space leaves for misses. For large files the others leave them more, or each miss would displace something.
func (rt *retainer) limit(s *dataSet, urgent bool) int64 {
	switch {
	case urgent:
		return rt.space + rt.space/32
	case s.largeFiles():
		return rt.space - min(rt.link.Window(true), rt.space/16)
	}
	return rt.space
}

func (rt *retainer) hold(s *dataSet, u int32) {
	s.held = append(s.held, u)
	s.units[u].slot = int32(len(s.held))
	rt.countHeld(s, u, s.rangeOf(u).Len)
}

// takeOver holds a unit for which a model has fetched some bytes while it was loose.
func (rt *retainer) takeOver(s *dataSet, u int32, m gate.Model, cost uint32) {
	s.units[u].model, s.units[u].cost = m, cost
	s.account.Fetched(m, int64(cost))
	rt.hold(s, u)
	rt.effects.Retain(s.realRange(u), Hold)
}

func (rt *retainer) countHeld(s *dataSet, u int32, n int64) {
	if s.units[u].flags&inMemory != 0 {
		return
	}
	s.heldBytes += n
	rt.held += n
	if s.units[u].flags&bulk != 0 {
		s.bulkBytes += n
	}
}

// heldInBulk returns the bytes that a data set holds for Bulk wants.
func (rt *retainer) heldInBulk(s *dataSet) int64 { return s.bulkBytes }

// letGo stops holding a unit. If it was fetched and never read, its model has wasted it.
func (rt *retainer) letGo(s *dataSet, u int32, how Retention) {
	un := &s.units[u]
	if un.slot == 0 {
		return
	}
	if un.cost > 0 {
		s.account.Wasted(un.model, int64(un.cost))
		s.comparison.noteWaste(un.cost)
		rt.gate.Learn(s.features(u, un.model, un.context), false)
		un.cost = 0
	}
	last := s.held[len(s.held)-1]
	s.held[un.slot-1], s.units[last].slot = last, un.slot
	s.held, un.slot = s.held[:len(s.held)-1], 0
	rt.countHeld(s, u, -s.rangeOf(u).Len)
	un.flags &^= inMemory
	rt.effects.Retain(s.realRange(u), how)
}

func (rt *retainer) unholdAll(s *dataSet) {
	for _, u := range slices.Backward(s.held) {
		if s.units[u].flags&inFlight == 0 {
			rt.letGo(s, u, Unhold)
		}
	}
}

// settle decides what becomes of a unit whose bytes a client has just received.
func (rt *retainer) settle(s *dataSet, u int32, a *prefetch.Access) {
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
			rt.effects.Retain(s.realRange(u), Rehold)
		}
	case s.blended():
		rt.keepOfBlend(s, u)
		return
	case !s.retains():
		return
	default:
		worthHolding := ended || r.Off+r.Len-a.Off > 2*a.Len
		if !worthHolding {
			return
		}
		if !rt.adoptable(s, u) {
			if ended {
				rt.pass(s, u)
			}
			return
		}
		rt.hold(s, u)
		rt.effects.Retain(s.realRange(u), Hold)
	}
	if ended || !s.retains() {
		rt.finish(s, u)
	}
}

// pass takes a unit that has been read and is not held. Left to the cache's own policy, it would count as reused data in the
// next epoch and crowd out the held units. A small file is released a little later, in case its visit goes on.
func (rt *retainer) pass(s *dataSet, u int32) {
	s.passed.push(u)
	if s.passed.len() <= revisitGap && !s.largeFiles() {
		return
	}
	if u := s.passed.pop(); s.units[u].slot == 0 && s.current(u) {
		rt.effects.Retain(s.realRange(u), Hold)
		rt.effects.Retain(s.realRange(u), Release)
	}
}

// finish takes a held unit that has been read. It stays held until its space is wanted: what is read last in an
// epoch is then there at the start of the next.
func (rt *retainer) finish(s *dataSet, u int32) {
	un := &s.units[u]
	un.flags |= consumed
	if s.blended() {
		return
	}
	if !s.retains() {
		rt.letGo(s, u, Unhold)
	} else if rt.siteTransit > 0 || s.sliced() || un.flags&inMemory != 0 {
		rt.release(s, u)
	} else if un.flags&spare == 0 {
		un.flags |= spare
		s.spares.push(u)
	}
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

func (rt *retainer) release(s *dataSet, u int32) {
	rt.letGo(s, u, Release)
	s.forecast().Refetch(s.units[u].file)
}

// refund takes a unit that will go unread, although its model was right.
func (rt *retainer) refund(s *dataSet, u int32) {
	un := &s.units[u]
	s.account.Fetched(un.model, -int64(un.cost))
	s.account.Uncharged(int64(un.cost))
	un.cost = 0
}

// evicted lets go of files that are no longer cached.
func (rt *retainer) evicted(files []fabric.Ino) {
	gone := make(map[fabric.Ino]bool, len(files))
	for _, ino := range files {
		gone[ino] = true
	}
	for _, s := range append(slices.Clone(rt.catalog.sets), rt.catalog.loose) {
		for _, u := range slices.Backward(s.held) {
			if un := &s.units[u]; un.flags&inFlight == 0 && gone[s.realRange(u).Ino] {
				rt.refund(s, u)
				rt.release(s, u)
				s.evicted = true
				s.comparison.reset()
				s.sweep.restartAt(rt.sweepStart())
			}
		}
	}
}

// noteUse takes a read or a plan, after which evicted files may be fetched again.
func (rt *retainer) noteUse(s *dataSet) { s.evicted = false }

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

// looseRoom returns the bytes that may be held of files outside data sets. Bulk wants may take half of the space, and
// must not take that of read-ahead.
func (rt *retainer) looseRoom() int64 {
	if rt.catalog.loose.bulkBytes > 0 {
		return rt.space * 3 / 4
	}
	return rt.space / 4
}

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

// maxInherited bounds the units that inherit looks for in the cache.
const maxInherited = 1 << 16

// inherit holds what is still cached of files that were read before the planner kept any, beginning with the last.
func (rt *retainer) inherit(s *dataSet, files []int32) {
	asked := 0
	for _, n := range slices.Backward(files) {
		f := &s.files[n]
		for u := f.first; u < f.first+f.units(); u++ {
			r := s.realRange(u)
			asked++
			if asked > maxInherited || rt.held+r.Len > rt.limit(s, false) || !s.retains() {
				return
			}
			if s.units[u].slot == 0 && s.units[u].visit != 0 && rt.effects.Cached(r) {
				rt.hold(s, u)
				rt.effects.Retain(r, Hold)
				rt.finish(s, u)
			}
		}
	}
}

// divideSpace gives each data set a share of the space in proportion to its worth, but no more than its size.
func (rt *retainer) divideSpace() {
	var few [maxSets]*dataSet
	open := append(few[:0], rt.catalog.sets...)
	left := max(0, rt.space-rt.catalog.loose.heldBytes)
	for len(open) > 0 {
		total := 0.0
		for _, s := range open {
			total += rt.worth(s)
		}
		for _, s := range open {
			s.share = int64(float64(left) * rt.worth(s) / total)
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
func (rt *retainer) worth(s *dataSet) float64 {
	delay := 1.0
	if s.forecast().Trusted() {
		delay = 0.2
	}
	return (s.pace.weight + 1) * s.pressure() * (delay + 3*float64(s.meanSize())/float64(rt.link.Window(false)))
}

// horizon is how soon a read must be expected for its fetch to be urgent.
func (rt *retainer) horizon() time.Duration { return 6 * rt.link.Latency() }

// soon returns how many of the next visits of each schedule are urgent.
func (rt *retainer) soon(s *dataSet) int {
	byTime := rt.horizon() / max(s.pace.interval, 10*time.Microsecond)
	mean := s.meanSize()
	return max(2, int(min(int64(byTime), 4*rt.link.Window(true)/mean, rt.space/4/mean))/s.forecast().Lanes())
}

// reach returns within how many visits a file must be read to be worth keeping.
func (rt *retainer) reach(s *dataSet) int {
	return s.forecast().Reach(follow.Budget{Soon: rt.soon(s), Share: s.share, MeanSize: s.meanSize()})
}
