package planner

import (
	"cmp"
	"math"
	"slices"
	"sort"

	"github.com/spokefs/spokefs/prefetch"
)

// When several nodes read a large file without a shuffle, each takes the same part of every global batch and skips the
// rest. Its workers read those stripes in no exact order, so they are recognised by where they lie, and fetched as pieces.

const (
	// A stride is sought after every minStripes new ranges, among at most maxStripes.
	minStripes, maxStripes = 12, 256
	// maxStrays is by how many the reads that a stride did not serve may outnumber the others before it is sought anew.
	maxStrays = 32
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
}

// findStripes returns the stripes that most of the sorted, separate ranges are, and how many are. Short ranges are taken for
// reads of an index. A reader that skips less than a quarter is left to the stream model.
func findStripes(ranges []record) (found stripes, count int) {
	length := sampleLength(ranges)
	ranges = slices.DeleteFunc(slices.Clone(ranges), func(r record) bool { return r.len < length/2 })
	even, period := evenlySpaced(ranges)
	if len(even) < max(minStripes*3/4, len(ranges)*7/8) || length > maxJump || float64(length) > 0.75*period {
		return stripes{}, 0
	}
	// The latest stripes lack the parts of slower ranks, so the anchor is the last of the longest.
	byLength := slices.SortedFunc(slices.Values(even), func(a, b record) int { return cmp.Compare(a.len, b.len) })
	found = stripes{byLength[len(even)*3/4], period}
	for _, r := range even {
		if max(r.len-found.anchor.len, found.anchor.len-r.len) <= 2*page {
			found.anchor.off = r.off
		}
	}
	return found, len(even)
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
	ranges []record // that were read, by offset
	added  int

	stripes       // the period is 0 until they are found
	read    int64 // bytes in them
	ahead   int64 // they are predicted up to this offset
	strays  int
}

// add merges a read into the ranges, and reports whether it touches none.
func (st *stride) add(r record) bool {
	first := sort.Search(len(st.ranges), func(i int) bool { return st.ranges[i].end() >= r.off })
	last := sort.Search(len(st.ranges), func(i int) bool { return st.ranges[i].off > r.end() })
	if first < last {
		off := min(r.off, st.ranges[first].off)
		r = record{r.ino, off, max(r.end(), st.ranges[last-1].end()) - off}
	}
	st.ranges = slices.Replace(st.ranges, first, last, r)
	return first == last
}

// seek looks for stripes in the ranges. Those that are known move along with the reader, since the period is not exact.
func (st *stride) seek() {
	if found, count := findStripes(st.ranges); count > 0 {
		st.stripes = found
		st.read = max(st.read, int64(count)*found.anchor.len)
		st.ahead = max(st.ahead, st.ranges[0].end())
	}
	switch {
	case len(st.ranges) < maxStripes:
	case st.period == 0:
		st.ranges = st.ranges[:0]
	default:
		st.ranges = slices.Delete(st.ranges, 0, maxStripes/2)
	}
}

// observe takes a read, and reports whether it lies in a stripe.
func (st *stride) observe(r record, hit prefetch.Hit) bool {
	if st.add(r) {
		if st.added++; st.added%minStripes == 0 {
			st.seek()
		}
	}
	if st.period == 0 {
		return false
	}
	inside := r.off < st.span(st.at(r.off), 1).end()
	if inside {
		st.read += r.len
	}
	if inside && hit != prefetch.Miss {
		st.strays = max(0, st.strays-1)
	} else {
		st.strays++
	}
	return inside
}

// predict wants the stripes around an offset that are not predicted yet. Slower workers have yet to read those before it.
// It goes no further than the reader has come, nor than limit bytes.
func (st *stride) predict(off, fileSize, limit int64, want func(record)) {
	together := int64(1)
	if st.cost() == int64(st.period) {
		together = max(1, densePiece/st.cost())
	}
	lead := min(st.read/st.anchor.len, limit/st.cost(), together*maxPieces/4)
	here := st.at(off)
	for n := max(st.at(st.ahead)+1, here-2*lead); n <= here+lead; n += together {
		piece := st.span(n, together)
		if piece.off >= fileSize {
			return
		}
		st.ahead = st.span(n+together-1, 1).middle()
		piece.len = min(piece.len, fileSize-piece.off)
		want(piece)
	}
}

// strided reports whether the job reads stripes, so that whole files are not worth fetching.
func (s *dataSet) strided() bool { return s.stridedFor > 0 }

// followStride shows a read to the model of strides, and reports whether that has taken it.
func (p *Planner) followStride(s *dataSet, a *prefetch.Access) bool {
	s.stridedFor = max(0, s.stridedFor-1)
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
		st = &stride{}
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
	limit := min(p.cfg.ReadAhead, max(minStrideLead, 2*p.link.Window(true)), p.space/8)
	st.predict(a.Off, a.Size, limit, s.wantPiece)
	return true
}
