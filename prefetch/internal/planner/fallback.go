package planner

import "github.com/spokefs/spokefs/prefetch"

// The waste guard sees only bytes that nobody reads. A guess can also cost by displacing files that are needed again. So
// the arbiter compares each data set with a simple cache of the same size.

// maxExtraBytes is by how much a data set may exceed the bytes of a simple cache without anything in return. With less, it
// could not recover: while it falls back, it does only about as well as that cache.
const maxExtraBytes = 0.05

// score counts bytes over about the last two caches' worth of reads.
type score struct {
	read   float64
	simple float64 // that the better of LRU and a cache that never evicts would have fetched
	moved  float64 // that were fetched
	waited float64 // that a read waited for
}

func (sc *score) reset()                 { *sc = score{} }
func (sc *score) noteWaste(bytes uint32) { sc.moved += float64(bytes) }

// noteRead takes the first read of a unit in a visit.
func (sc *score) noteRead(s *dataSet, u int32, missed bool) {
	un, bytes := &s.units[u], float64(s.rangeOf(u).Len)
	sc.read += bytes
	sc.simple += bytes
	if un.visit != 0 {
		sc.simple -= bytes * min(1, max(s.returns.soon.Value, s.staticHits()))
	}
	if missed || un.cost > 0 {
		sc.moved += bytes
	}
	if missed {
		sc.waited += bytes
	}
	if sc.read > 2*float64(s.share) {
		*sc = score{sc.read / 2, sc.simple / 2, sc.moved / 2, sc.waited / 2}
	}
}

// fallsBack reports whether the data set moves more bytes than a simple cache would, and also waits for more. Speculative
// models then pause, and files are kept by their hit density. Heads cost such bytes on purpose.
func (s *dataSet) fallsBack() bool {
	sc := s.score
	judged := sc.read > float64(s.share) && s.heads == 0 && !s.fits() && s.mode != prefetch.Eager
	return judged && sc.moved > (1+maxExtraBytes)*sc.simple && sc.waited > sc.simple
}
