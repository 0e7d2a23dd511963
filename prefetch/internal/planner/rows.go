package planner

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"sort"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/internal/base/randperm"
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/prefetch/internal/order"
)

// Rows are learned records that lie at even distances, as samples of one size do. Their offsets grow with the loader's
// index, so the seed of its shuffle can be sought. That needs their exact number, which the jumps do not give: neighbours
// merge into one jump, others come from the kernel's cache, and pages of the file's index lie between them.

const (
	// minStride is the least distance at which rows can be told apart, given that the kernel reads whole pages.
	minStride = 4 * page
	// maxRow keeps each row within one unit.
	maxRow = 800 << 10
)

func (r record) middle() int64 { return r.off + r.len/2 }

// covers reports whether a range has the middle of a row. Its ends are also read with its neighbours.
func (r record) covers(row record) bool { return r.off <= row.middle() && row.middle() < r.end() }

// sampleLength returns the length of the jump that has the median byte, which the short reads of an index do not affect.
func sampleLength(jumps []record) int64 {
	lengths := make([]int64, len(jumps))
	var total, sum int64
	for i, jump := range jumps {
		lengths[i] = jump.len
		total += jump.len
	}
	slices.Sort(lengths)
	for _, length := range lengths {
		if sum += length; 2*sum >= total {
			return length
		}
	}
	return 0
}

// evenlySpaced returns those of the sorted samples that have a neighbour at the usual distance, and that distance.
func evenlySpaced(samples []record) (even []record, stride float64) {
	if len(samples) < 2 {
		return nil, 0
	}
	gaps := make([]int64, len(samples)-1)
	for i := range gaps {
		gaps[i] = samples[i+1].off - samples[i].off
	}
	median := slices.Sorted(slices.Values(gaps))[len(gaps)/2]
	var sum, count int64
	for i, gap := range gaps {
		if max(gap-median, median-gap) <= page {
			even = append(even, samples[i], samples[i+1])
			sum += gap
			count++
		}
	}
	return slices.Compact(even), float64(sum) / float64(count)
}

// rowsOf returns the rows of one file by offset, given the jumps of a pass. It returns nil if they do not lie evenly.
func rowsOf(jumps []record) (rows []record) {
	length := sampleLength(jumps)
	samples := slices.DeleteFunc(jumps, func(r record) bool { return r.len < length/2 })
	slices.SortFunc(samples, func(a, b record) int { return cmp.Compare(a.off, b.off) })
	even, stride := evenlySpaced(samples)
	first := samples[0].off
	last := slices.MaxFunc(samples, func(a, b record) int { return cmp.Compare(a.end(), b.end()) }).end() - length
	strides := func(bytes int64) int { return int(math.Round(float64(bytes) / stride)) }
	distinct := stride >= minStride && float64(length) <= 1.75*stride && length <= maxRow
	if !distinct || len(even) < len(samples)*3/4 || strides(last-first) > 2*len(samples) {
		return nil
	}
	add := func(from record, steps int) {
		row := record{from.ino, max(0, from.off+int64(float64(steps)*stride)), length}
		if steps == 0 && from.len < length*5/4 {
			row.len = max(length, from.len)
		}
		rows = append(rows, row)
	}
	for steps := -strides(even[0].off - first); steps < 0; steps++ {
		add(even[0], steps)
	}
	for i, from := range even {
		count := strides(last-from.off) + 1
		if i+1 < len(even) {
			count = strides(even[i+1].off - from.off)
		}
		for steps := range count {
			add(from, steps)
		}
	}
	return rows
}

// findRows returns the rows of all files that a pass has read, in the order of the files' names, or nil.
func (s *dataSet) findRows(pass []record) (all []record) {
	byFile := map[fabric.Ino][]record{}
	for _, jump := range pass {
		byFile[jump.ino] = append(byFile[jump.ino], jump)
	}
	place := map[fabric.Ino]int{}
	if len(s.orders.indexes) > 0 {
		for i, n := range s.orders.indexes[0] {
			place[s.files[n].ino] = i
		}
	}
	byName := func(a, b fabric.Ino) int { return cmp.Or(cmp.Compare(place[a], place[b]), cmp.Compare(a, b)) }
	for _, ino := range slices.SortedFunc(maps.Keys(byFile), byName) {
		rows := rowsOf(byFile[ino])
		if rows == nil {
			return nil
		}
		all = append(all, rows...)
	}
	return all
}

// addRows fills a new data set with rows, and gives it two indexes: the order of the first pass, and that of the offsets.
// It returns the visits of the second pass, which began at about jumps[second], since a search for a seed needs the very first.
func (s *dataSet) addRows(rows, jumps []record, second int) (begun []int32) {
	for _, row := range rows {
		s.addRecord(row)
	}
	s.sortRecords()
	s.records.rows = true
	var firstPass []int32
	for i, jump := range jumps {
		for _, n := range s.rowsIn(jump) {
			if !s.epochs.Read(n) {
				s.epochs.Visit(n)
				firstPass = append(firstPass, n)
				s.orders.lastEpoch = append(s.orders.lastEpoch, order.Visit{File: n})
			} else if i >= second-judgeEvery {
				begun = append(begun, n)
			}
		}
	}
	s.orders.indexes = [][]int32{firstPass, randperm.Identity(len(s.files))}
	return begun
}

// rowsIn returns the rows whose middles lie in a range.
func (s *dataSet) rowsIn(r record) []int32 {
	in := s.records.inFile[r.ino]
	if in == nil {
		return nil
	}
	from := func(off int64) int {
		return sort.Search(len(in.entries), func(i int) bool { return s.records.where[in.entries[i]].middle() >= off })
	}
	return in.entries[from(r.off):from(r.end())]
}

// observeRows takes a read or a wait that touches rows. A row is visited by the read of its middle, and has missed if any
// part of that run has.
func (p *Planner) observeRows(s *dataSet, touched []int32, a *prefetch.Access, r *run) {
	where := s.records.where
	if a.Op == prefetch.Wait {
		touched = slices.DeleteFunc(touched, func(n int32) bool { return !s.beingRead(n, p.now) })
		if !p.waitForRecord(s, touched, a) {
			s.waited += a.Waited
		}
		return
	}
	missed := a.Hit != prefetch.Resident
	if missed && !r.missedRow && a.Len <= smallRequest && len(touched) > 0 {
		if n := touched[len(touched)-1]; a.Off < where[n].middle() && !s.arriving(n) {
			s.wantPiece(where[n])
		}
	}
	s.count(a)
	r.missedRow = r.missedRow || missed
	for _, n := range touched {
		switch {
		case s.beingRead(n, p.now):
			if r.covers(where[n]) {
				s.touch(&s.files[n], a, p.now)
			}
		case record{a.Ino, a.Off, a.Len}.covers(where[n]) && !s.takeForIndex(n):
			p.visitRow(s, n, a, r.missedRow)
		}
	}
}

func (p *Planner) visitRow(s *dataSet, n int32, a *prefetch.Access, missed bool) {
	in := s.inRecord(n, a)
	if missed {
		in.Hit = prefetch.Miss
	}
	p.visit(s, n, &in)
	s.touch(&s.files[n], &in, p.now)
	p.read(s, n, &in)
	if missed && a.Hit == prefetch.Resident { // no wait will follow
		p.wait(s, &s.files[n], &in)
	}
}
