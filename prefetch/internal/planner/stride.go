package planner

import (
	"cmp"
	"math"
	"slices"

	"github.com/spokefs/spokefs/prefetch"
)

// When several nodes read a large file without a shuffle, each takes the same part of every global batch and skips the
// rest. Its workers read those stripes in no exact order, so they are recognised by where they lie, and fetched as pieces.

const (
	// A stride is sought after every minStripes new ranges, among at most maxStripes.
	minStripes, maxStripes = 12, 256
	// A stride is sought anew beyond maxStrays, and its stripes are predicted again beyond maxEvicted.
	maxStrays, maxEvicted = 32, 4
	// At first firstStripes are predicted, and then strideGrowth for each that is read. That bounds what is fetched in vain.
	firstStripes, strideGrowth = 8, 1.25
	// strideMemory is how many reads it may take to find the stripes of a job's next file.
	strideMemory = 1024
	// maxStrided is how many files are followed.
	maxStrided = 64
	// minStrideLead covers a few batches, since a worker begins its next one far ahead of the others.
	minStrideLead = 16 << 20
	// densePiece is how much is fetched as one range if the stripes are so close that they touch nearly every chunk.
	densePiece = 512 << 10
)

// stripes are ranges of one length at even distances.
type stripes struct {
	anchor record // any one of them
	period float64
	least  int64 // the bytes that are read of most; the kernel reads ahead in some
}

// findStripes returns the stripes that most of the sorted, separate ranges are. Short ranges are taken for
// reads of an index. A reader that skips less than a quarter is left to the stream model.
func findStripes(ranges []record) (found stripes, ok bool) {
	length := sampleLength(ranges)
	ranges = slices.DeleteFunc(slices.Clone(ranges), func(r record) bool { return r.len < length/2 })
	even, period := evenlySpaced(ranges)
	if len(even) < max(minStripes*3/4, len(ranges)*7/8) || length > maxJump || float64(length) > 0.75*period {
		return stripes{}, false
	}
	// The latest stripes lack the parts of slower ranks, so the anchor is the last of the longest.
	byLength := slices.SortedFunc(slices.Values(even), func(a, b record) int { return cmp.Compare(a.len, b.len) })
	found = stripes{byLength[len(even)*3/4], period, byLength[len(even)/4].len}
	for _, r := range even {
		if max(r.len-found.anchor.len, found.anchor.len-r.len) <= 2*page {
			found.anchor.off = r.off
		}
	}
	return found, true
}

// at returns the number of the last stripe that begins before or about at an offset.
func (g stripes) at(off int64) int64 {
	return int64(math.Floor(float64(off+page-g.anchor.off) / g.period))
}

// span returns count stripes from a number on, with a page on each side because offsets are known only that well.
func (g stripes) span(first, count int64) record {
	off := g.anchor.off + int64(float64(first)*g.period)
	return record{g.anchor.ino, max(0, off-page), int64(float64(count-1)*g.period) + g.anchor.len + 2*page}
}

// cost returns the bytes that one stripe brings.
func (g stripes) cost() int64 { return min(g.anchor.len+chunkSlack, int64(g.period)) }

// stride follows the reads of one file.
type stride struct {
	read  rangeSet
	added int // ranges

	stripes            // the period is 0 until they are found
	predicted rangeSet // whole periods
	credit    float64  // how many more stripes may be predicted
	strays    float64  // recent misses, also inside the stripes, which a shuffle may fit too
	evicted   float64  // recent stripes that missed although they were predicted
}

// seek looks for stripes in what was read. Those that are known move along with the reader, since the period is not exact.
func (st *stride) seek() {
	if found, ok := findStripes(st.read); ok {
		st.stripes = found
	}
	switch {
	case len(st.read) < maxStripes:
	case st.period == 0:
		st.read = st.read[:0]
	default:
		st.read = slices.Delete(st.read, 0, maxStripes/2)
	}
}

// observe takes a read, and reports whether it lies in a stripe.
func (st *stride) observe(r record, hit prefetch.Hit) bool {
	if st.read.add(r) {
		if st.added++; st.added%minStripes == 0 {
			st.seek()
		}
	}
	if st.period == 0 {
		return false
	}
	stripe := st.span(st.at(r.off), 1)
	if r.middle() >= stripe.end() {
		if hit != prefetch.Resident {
			st.strays++
		}
		return false
	}
	part := float64(r.len) / float64(st.least)
	if hit == prefetch.Miss {
		st.strays += part
	} else {
		st.strays = max(0, st.strays-part)
	}
	st.credit += strideGrowth * part
	if hit == prefetch.Miss && st.predicted.gapFrom(stripe.middle()) > stripe.middle() {
		st.evicted += part
	} else {
		st.evicted = max(0, st.evicted-part/4)
	}
	if st.evicted > maxEvicted || len(st.predicted) > maxStripes { // another pass has begun
		st.read = slices.DeleteFunc(st.read, func(old record) bool { return old.off > r.off })
		st.predicted, st.evicted = nil, 0
	}
	return true
}

// firstUnpredicted returns the first stripe from a number on that has not been predicted.
func (st *stride) firstUnpredicted(n int64) int64 {
	for {
		middle := st.span(n, 1).middle()
		gap := st.predicted.gapFrom(middle)
		if gap == middle {
			return n
		}
		n = max(n+1, st.at(gap))
	}
}

// predict wants those stripes after an offset that are not predicted yet, as far as the credit and limit bytes go.
func (st *stride) predict(off, fileSize, limit int64, want func(record)) {
	together := int64(1)
	if st.cost() == int64(st.period) {
		together = max(1, densePiece/st.cost())
	}
	lead := min(max(1, limit/st.cost()), together*maxPieces/4)
	st.credit = min(st.credit, float64(lead))
	here := st.at(off)
	for n := here + 1; st.credit > 0; n += together {
		n = st.firstUnpredicted(n)
		piece := st.span(n, together)
		if n > here+lead || piece.off >= fileSize {
			return
		}
		st.predicted.add(record{piece.ino, piece.off, int64(float64(together)*st.period) + page})
		st.credit -= float64(together)
		piece.len = min(piece.len, fileSize-piece.off)
		want(piece)
	}
}

// strided reports whether the job reads stripes, so that whole files are not worth fetching.
func (s *dataSet) strided() bool { return s.stridedFor > 0 }

// followStride shows a read to the model of strides, and reports whether that has taken it.
func (p *Planner) followStride(s *dataSet, a *prefetch.Access) bool {
	if a.Size < minScattered || !fetchesPieces(a.Mode) || p.isContainer(a.Ino, a.Kind) {
		return false
	}
	st := p.strides[a.Ino]
	if st == nil || st.strays > maxStrays {
		if a.Hit == prefetch.Resident {
			return false
		}
		if len(p.strides) >= maxStrided {
			clear(p.strides)
		}
		st = &stride{credit: firstStripes}
		p.strides[a.Ino] = st
	}
	if !st.observe(record{a.Ino, a.Off, a.Len}, a.Hit) {
		return st.period > 0 && a.Len <= smallRequest // an index
	}
	s.stridedFor = strideMemory
	delete(p.scatters, a.Ino) // its first reads may have looked random
	if sc := s.scatter; sc != nil && sc.records == nil && len(sc.files) == 1 && sc.files[0] == a.Ino {
		s.scatter = nil
	}
	limit := min(p.cfg.ReadAhead, max(minStrideLead, 2*p.link.Window(true)), p.space/8, max(p.space-p.held, p.space/32))
	st.predict(a.Off, a.Size, limit, s.wantPiece)
	return true
}
