package planner

import (
	"cmp"
	"maps"
	"slices"
	"sort"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/internal/randperm"
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/prefetch/internal/jumps"
	"github.com/spokefs/spokefs/prefetch/internal/model"
	"github.com/spokefs/spokefs/prefetch/internal/order"
)

// findRows returns the rows of all files that a pass has read, in the order of the files' names, or nil.
func (s *dataSet) findRows(pass []record) (all []record) {
	byFile := map[fabric.Ino][]record{}
	for _, jump := range pass {
		byFile[jump.Ino] = append(byFile[jump.Ino], jump)
	}
	place := map[fabric.Ino]int{}
	for i, n := range s.orders.FirstIndex() {
		place[s.files[n].ino] = i
	}
	byName := func(a, b fabric.Ino) int { return cmp.Or(cmp.Compare(place[a], place[b]), cmp.Compare(a, b)) }
	for _, ino := range slices.SortedFunc(maps.Keys(byFile), byName) {
		rows := jumps.Rows(byFile[ino], s.env.page)
		if rows == nil {
			return nil
		}
		all = append(all, rows...)
	}
	return all
}

// addRows fills a new data set with rows, and gives it two indexes: the order of the first pass, and that of the offsets.
// It returns the visits of the second pass, which began at about pass[second], since a search for a seed needs the very first.
func (ct *catalog) addRows(s *dataSet, rows, pass []record, second int) (begun []int32) {
	for _, row := range rows {
		ct.addRecord(s, row)
	}
	s.records.sort()
	s.records.rows = true
	var firstPass []int32
	var visits []order.Visit
	for i, jump := range pass {
		for _, n := range s.rowsIn(jump) {
			if !s.epochs.Read(n) {
				s.epochs.Visit(n)
				firstPass = append(firstPass, n)
				visits = append(visits, order.Visit{File: n})
			} else if i >= second-jumps.JudgeEvery {
				begun = append(begun, n)
			}
		}
	}
	s.orders.SetFirstPass([][]int32{firstPass, randperm.Identity(len(s.files))}, visits)
	return begun
}

// rowsIn returns the rows whose middles lie in a range.
func (s *dataSet) rowsIn(r record) []int32 {
	in := s.records.inFile[r.Ino]
	if in == nil {
		return nil
	}
	from := func(off int64) int {
		return sort.Search(len(in.entries), func(i int) bool { return s.records.where[in.entries[i]].Middle() >= off })
	}
	return in.entries[from(r.Off):from(r.End())]
}

// observeRows takes a read or a wait that touches rows. A row is visited by the read of its middle, and has missed if any
// part of that run has.
func (ob *observer) observeRows(s *dataSet, touched []int32, a *prefetch.Access, r *jumps.Run) {
	where := s.records.where
	if a.Op == prefetch.Wait {
		touched = slices.DeleteFunc(touched, func(n int32) bool { return !s.beingRead(n, ob.now) })
		if !ob.waitForRecord(s, touched, a) {
			s.waited += a.Waited
			s.waiting.add(ob.now, a.Waited)
		}
		return
	}
	missed := a.Hit != prefetch.Resident
	if missed && !r.MissedRow && len(touched) > 0 {
		if n := touched[len(touched)-1]; a.Off < where[n].Middle() && !s.arriving(n) {
			ob.showMiss(s, model.RowMiss, n, a, where[n])
		}
	}
	ob.count(s, a)
	r.MissedRow = r.MissedRow || missed
	for _, n := range touched {
		switch {
		case s.beingRead(n, ob.now):
			if r.Covers(where[n]) {
				ob.touch(s, &s.files[n], a)
			}
		case record{Ino: a.Ino, Off: a.Off, Len: a.Len}.Covers(where[n]):
			if !ob.takeForIndex(s, n) {
				ob.visitRow(s, n, a, r.MissedRow)
			}
		}
	}
}

func (ob *observer) visitRow(s *dataSet, n int32, a *prefetch.Access, missed bool) {
	in := s.inRecord(n, a)
	if missed {
		in.Hit = prefetch.Miss
	}
	ob.visit(s, n, &in)
	ob.touch(s, &s.files[n], &in)
	ob.read(s, n, &in)
	if missed && a.Hit == prefetch.Resident { // no wait will follow
		ob.wait(s, &s.files[n], &in)
	}
}
