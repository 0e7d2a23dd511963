package planner

import "github.com/spokefs/spokefs/prefetch/internal/model"

// Some of what is fetched ahead only passes through the node's memory.
//
// At a site of several nodes, the owners of the chunks keep a data set. Anything more that one node held would displace its
// own share.
//
// A single node saves the same bytes in each epoch whichever files it keeps. So once its cache is full, it keeps those that
// it has, and spares its disk the others.

// Transit is implemented by Effects that can hold ranges in memory.
type Transit interface {
	// TransitRoom returns the bytes that can wait in memory for their readers, and whether the node has peers.
	TransitRoom() (bytes int64, peers bool)
}

// minTransitRate is the bytes per second from which a single node spares its disk. A slower job gains more from a long lead.
const minTransitRate = 50e6

// transit is how a single node passes a data set's files through its memory.
type transit struct {
	room   int         // how many units may wait
	reach  int         // within how many visits they are read; 0 if all go to the disk
	latest fifo[int32] // the units that may still be waiting
}

// planTransit follows each division of the space.
func (rt *retainer) planTransit() {
	effects, ok := rt.effects.(Transit)
	if !ok {
		return
	}
	memory, peers := effects.TransitRoom()
	rt.siteTransit = 0
	if peers {
		rt.siteTransit = memory
	}
	for _, s := range rt.catalog.sets {
		s.transit.reach = 0
		if peers || !s.outrunsCache() {
			continue
		}
		room := s.filesThatFit() * min(float64(memory)/float64(rt.space), 0.25)
		missing := 1 - float64(s.share)/float64(s.bytes)
		if reach := int(min(room/missing, float64(len(s.files)))) / s.forecast().Lanes(); reach >= rt.soon(s) {
			s.transit.room, s.transit.reach = int(room), reach
		}
	}
}

// outrunsCache reports whether a fast job reads more small files than the cache holds, in a known order. Its epochs must
// cover most of the data set, or the cache might keep the wrong part for ever.
func (s *dataSet) outrunsCache() bool {
	exceedsShare := !s.fits() && s.share != 0
	smallFiles := s.records == nil && !s.largeFiles()
	if !exceedsShare || !smallFiles {
		return false
	}
	if !s.retains() || !s.forecast().Trusted() {
		return false
	}
	return s.forecast().EpochVisits() >= len(s.files)*3/4 && s.pace.peak >= minTransitRate
}

// bypassesDisk reports whether the files that are fetched for a data set should now wait in memory.
func (s *dataSet) bypassesDisk() bool {
	return s.transit.reach > 0 && s.heldBytes+s.meanSize() > s.share-s.share/64
}

// isReadOnce reports whether a wanted unit should wait in memory. The disk keeps those of the next epoch's first batches
// that the memory has no room for.
func (s *dataSet) isReadOnce(w model.Want) bool {
	return s.bypassesDisk() && w.Distance <= s.transit.reach && !s.forecast().InFirstBatches(s.units[w.Unit].file, s.transit.reach)
}

// addReadOnce takes a unit that is about to be held in memory, and gives up an old one that its job has skipped.
func (rt *retainer) addReadOnce(s *dataSet, u int32) {
	t := &s.transit
	s.units[u].flags |= inMemory
	t.latest.push(u)
	for range t.latest.len() - 2*t.room {
		switch old := t.latest.pop(); {
		case s.units[old].flags&inMemory == 0:
		case s.units[old].flags&inFlight != 0 || s.forecast().NextUse(s.units[old].file) <= t.reach:
			t.latest.push(old)
		default:
			rt.release(s, old)
		}
	}
}

// transitReach returns how many visits ahead an order is worth fetching.
func (rt *retainer) transitReach(s *dataSet) int {
	switch {
	case s.sliced():
		return s.slicing.reach / s.forecast().Lanes()
	case s.bypassesDisk():
		return s.transit.reach
	case rt.siteTransit > 0:
		return max(2*rt.soon(s), int(rt.siteTransit/s.meanSize())/s.forecast().Lanes())
	}
	return never
}
