package planner

import (
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/prefetch/internal/extent"
)

// A short record brings a chunk of which the rest is evicted before its turn, unless its files fit into the site's cache.
// So such records are fetched as slices, which have only their pages and wait in memory.

// Slicer is implemented by Effects that can fetch slices.
type Slicer interface {
	// SliceLimits returns the bytes that the site can cache, and those of the memory for slices.
	SliceLimits() (site, memory int64)
}

const (
	// maxSliced is the greatest mean length of records that are sliced.
	maxSliced = extent.ChunkSlack / 2
	// Each read beyond its slice adds overreadCost, each other read takes 1 away, and slicing ends at maxOverread.
	overreadCost, maxOverread = 16, 256
)

// slicing is how a data set's records are fetched.
type slicing struct {
	reach    int                  // how many slices may wait; 0 if whole chunks are fetched
	latest   fifo[int32]          // the units whose slices are still in memory
	overread int                  // rises with reads beyond their slices; see overreadCost
	ended    bool                 // slices have turned out not to work
	sizes    map[fabric.Ino]int64 // of the files that plans have named
	corpus   int64                // their sum
}

func (s *dataSet) sliced() bool { return s.slicing.reach > 0 }

// chooseSlicing takes each plan of ranges.
func (rt *retainer) chooseSlicing(s *dataSet, plan prefetch.Plan) {
	slicer, ok := rt.effects.(Slicer)
	sl := &s.slicing
	if !ok || sl.ended {
		return
	}
	if sl.sizes == nil {
		sl.sizes = map[fabric.Ino]int64{}
	}
	var planned int64
	for _, f := range plan.Files {
		planned += f.Len
		sl.corpus += f.Size - sl.sizes[f.Ino]
		sl.sizes[f.Ino] = f.Size
	}
	sl.reach = 0
	mean := planned / int64(len(plan.Files))
	if site, memory := slicer.SliceLimits(); sl.corpus > site && mean <= maxSliced {
		sl.reach = int(memory / 4 / (mean + 2*rt.page))
	}
}

// addSlice takes a unit that is about to be held, and gives up the oldest. Some records are never seen to be read, because the
// kernel has their pages from a neighbour.
func (rt *retainer) addSlice(s *dataSet, u int32) {
	sl := &s.slicing
	s.units[u].flags |= inMemory
	for sl.latest.push(u); sl.latest.len() > 2*sl.reach; {
		if old := sl.latest.pop(); s.units[old].flags&(inMemory|inFlight) == inMemory {
			rt.refund(s, old)
			rt.letGo(s, old, Unhold)
		}
	}
}

// checkSlice takes the first read of a record. A kernel that reads around page faults needs whole chunks.
func (rt *retainer) checkSlice(s *dataSet, u int32, a *prefetch.Access) {
	sl, r := &s.slicing, s.realRange(u)
	sl.overread = max(sl.overread-1, 0)
	if a.Hit != prefetch.Resident && (a.Off < r.Off || a.Off+a.Len > r.Off+r.Len) {
		sl.overread += overreadCost
	}
	if sl.overread >= maxOverread {
		rt.endSlicing(s)
	}
}

// endSlicing has the records that wait as slices fetched again.
func (rt *retainer) endSlicing(s *dataSet) {
	s.slicing = slicing{ended: true}
	for _, u := range slices.Backward(s.held) {
		if s.units[u].flags&inFlight == 0 {
			rt.refund(s, u)
			rt.release(s, u)
		}
	}
}
