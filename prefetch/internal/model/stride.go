package model

import (
	"cmp"
	"math"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/prefetch/internal/extent"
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
	// maxStripeShare is the most of its period that a stripe may take. A reader that skips less is left to the stream model.
	maxStripeShare = 0.75
	// maxStrided is how many files are followed.
	maxStrided = 64
	// minStrideLead covers a few batches, since a worker begins its next one far ahead of the others.
	minStrideLead = 16 << 20
	// densePiece is how much is fetched as one range if the stripes are so close that they touch nearly every chunk.
	densePiece = 512 << 10
)

// stripes are ranges of one length at even distances.
type stripes struct {
	anchor extent.Range // any one of them
	period float64      // the bytes from the start of one to that of the next
	least  int64        // the bytes that are read of most; the kernel reads ahead in some
	page   int64        // the size of the kernel's pages
}

// findStripes returns the stripes that most of the sorted, separate ranges are. Short ranges are taken for
// reads of an index.
func findStripes(ranges []extent.Range, page int64) (found stripes, ok bool) {
	length := extent.SampleLength(ranges)
	ranges = slices.DeleteFunc(slices.Clone(ranges), func(r extent.Range) bool { return r.Len < length/2 })
	even, period := extent.EvenlySpaced(ranges, page)
	mostAreEven := len(even) >= max(minStripes*3/4, len(ranges)*7/8)
	if !mostAreEven || length > extent.MaxJump || float64(length) > maxStripeShare*period {
		return stripes{}, false
	}
	// The latest stripes lack the parts of slower ranks, so the anchor is the last of the longest.
	byLength := slices.SortedFunc(slices.Values(even), func(a, b extent.Range) int { return cmp.Compare(a.Len, b.Len) })
	found = stripes{byLength[len(even)*3/4], period, byLength[len(even)/4].Len, page}
	for _, r := range even {
		if max(r.Len-found.anchor.Len, found.anchor.Len-r.Len) <= 2*page {
			found.anchor.Off = r.Off
		}
	}
	return found, true
}

// at returns the number of the last stripe that begins before or about at an offset.
func (g stripes) at(off int64) int64 {
	return int64(math.Floor(float64(off+g.page-g.anchor.Off) / g.period))
}

// span returns count stripes from a number on, with a page on each side because offsets are known only that well.
func (g stripes) span(first, count int64) extent.Range {
	off := g.anchor.Off + int64(float64(first)*g.period)
	length := int64(float64(count-1)*g.period) + g.anchor.Len
	return extent.Range{Ino: g.anchor.Ino, Off: max(0, off-g.page), Len: length + 2*g.page}
}

// cost returns the bytes that one stripe brings.
func (g stripes) cost() int64 { return min(g.anchor.Len+extent.ChunkSlack, int64(g.period)) }

// stride follows the reads of one file.
type stride struct {
	read  extent.Set // the latest ranges, among which the stripes are sought
	added int        // how many separate ranges have been read

	stripes              // the period is 0 until they are found
	predicted extent.Set // whole periods
	credit    float64    // how many more stripes may be predicted
	strays    float64    // recent misses, also inside the stripes, which a shuffle may fit too
	evicted   float64    // recent stripes that missed although they were predicted
}

func newStride(page int64) *stride {
	return &stride{page: page, credit: firstStripes}
}

// seek looks for stripes in what was read. Those that are known move along with the reader, since the period is not exact.
func (st *stride) seek() {
	if found, ok := findStripes(st.read, st.page); ok {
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
func (st *stride) observe(r extent.Range, hit prefetch.Hit) bool {
	if st.read.Add(r) {
		st.added++
		if st.added%minStripes == 0 {
			st.seek()
		}
	}
	if st.period == 0 {
		return false
	}
	stripe := st.span(st.at(r.Off), 1)
	if r.Middle() >= stripe.End() {
		if hit != prefetch.Resident {
			st.strays++
		}
		return false
	}
	part := float64(r.Len) / float64(st.least)
	if hit == prefetch.Miss {
		st.strays += part
	} else {
		st.strays = max(0, st.strays-part)
	}
	st.credit += strideGrowth * part
	if hit == prefetch.Miss && st.predicted.GapFrom(stripe.Middle()) > stripe.Middle() {
		st.evicted += part
	} else {
		st.evicted = max(0, st.evicted-part/4)
	}
	if st.evicted > maxEvicted || len(st.predicted) > maxStripes { // another pass has begun
		st.read = slices.DeleteFunc(st.read, func(old extent.Range) bool { return old.Off > r.Off })
		st.predicted, st.evicted = nil, 0
	}
	return true
}

// firstUnpredicted returns the first stripe from a number on that has not been predicted.
func (st *stride) firstUnpredicted(n int64) int64 {
	for {
		middle := st.span(n, 1).Middle()
		gap := st.predicted.GapFrom(middle)
		if gap == middle {
			return n
		}
		n = max(n+1, st.at(gap))
	}
}

// predict wants those stripes after an offset that are not predicted yet, as far as the credit and limit bytes go.
func (st *stride) predict(off, fileSize, limit int64, want func(extent.Range)) {
	together := int64(1)
	if st.cost() == int64(st.period) {
		together = max(1, densePiece/st.cost())
	}
	lead := min(max(1, limit/st.cost()), together*MaxPieces/4)
	st.credit = min(st.credit, float64(lead))
	here := st.at(off)
	for n := here + 1; st.credit > 0; n += together {
		n = st.firstUnpredicted(n)
		piece := st.span(n, together)
		if n > here+lead || piece.Off >= fileSize {
			return
		}
		st.predicted.Add(extent.Range{Ino: piece.Ino, Off: piece.Off, Len: int64(float64(together)*st.period) + st.page})
		st.credit -= float64(together)
		piece.Len = min(piece.Len, fileSize-piece.Off)
		want(piece)
	}
}

// strides follows the strides in all files.
type strides struct {
	silent
	files map[fabric.Ino]*stride
}

func newStrides() Model { return &strides{files: map[fabric.Ino]*stride{}} }

func (m *strides) Observe(v View, e *Event) {
	mayHaveStripes := e.Size >= extent.LargeFile && !e.Claim.Indexed
	if e.What != Arriving || !mayHaveStripes || e.Mode == prefetch.Frugal {
		return
	}
	st := m.files[e.Ino]
	if st == nil || st.strays > maxStrays {
		if e.Hit == prefetch.Resident {
			return
		}
		if len(m.files) >= maxStrided {
			clear(m.files)
		}
		st = newStride(v.Limits().Page)
		m.files[e.Ino] = st
	}
	if !st.observe(extent.Range{Ino: e.Ino, Off: e.Off, Len: e.Len}, e.Hit) {
		e.Claim.Sparse = st.period > 0 && extent.IsSmallRequest(e.Len, v.Limits().Page) // an index
		return
	}
	e.Claim.Sparse, e.Claim.Striped = true, true
	l := v.Limits()
	limit := min(l.ReadAhead, max(minStrideLead, 2*l.Window), l.Space/8, max(l.Free, l.Space/32))
	st.predict(e.Off, e.Size, limit, func(r extent.Range) { v.ExpectPiece(Stride, 0, r) })
}
