package planner

import (
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/prefetch/internal/gate"
)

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
