package planner

import "github.com/spokefs/spokefs/prefetch"

// The waste guard sees only bytes that nobody reads. A guess can also cost by displacing files that are needed again. So
// the arbiter compares each data set with a simple cache of the same size.

// maxExtraBytes is by how much a data set may exceed the bytes of a simple cache without anything in return. With less, it
// could not recover: while it falls back, it does only about as well as that cache.
const maxExtraBytes = 0.05

// comparedShares is how many times its share of the cache a data set reads before its comparison halves its counts.
const comparedShares = 2

// comparison sets a data set's traffic beside that of a simple cache. It counts the bytes of recent reads.
type comparison struct {
	read   float64 // of the units that were read
	simple float64 // that the better of LRU and a cache that never evicts would have fetched
	moved  float64 // that were fetched
	waited float64 // that a read waited for
}

func (c *comparison) reset()                 { *c = comparison{} }
func (c *comparison) noteWaste(bytes uint32) { c.moved += float64(bytes) }

// noteRead takes the first read of a unit in a visit.
func (c *comparison) noteRead(s *dataSet, u int32, missed bool) {
	un, bytes := &s.units[u], float64(s.rangeOf(u).Len)
	c.read += bytes
	c.simple += bytes
	if un.visit != 0 {
		c.simple -= bytes * min(1, max(s.returns.soon.Value, s.staticHits()))
	}
	if missed || un.cost > 0 {
		c.moved += bytes
	}
	if missed {
		c.waited += bytes
	}
	if c.read > comparedShares*float64(s.share) {
		*c = comparison{c.read / 2, c.simple / 2, c.moved / 2, c.waited / 2}
	}
}

// fallsBack reports whether the data set moves more bytes than a simple cache would, and also waits for more. Speculative
// models then pause, and files are kept by their hit density. Heads cost such bytes on purpose.
func (s *dataSet) fallsBack() bool {
	c := s.comparison
	exempt := s.heads != 0 || s.fits() || s.mode == prefetch.Eager
	judged := c.read > float64(s.share) && !exempt
	return judged && c.moved > (1+maxExtraBytes)*c.simple && c.waited > c.simple
}
