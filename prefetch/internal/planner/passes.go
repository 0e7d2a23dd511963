package planner

import (
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/prefetch/internal/follow"
	"github.com/spokefs/spokefs/prefetch/internal/order"
)

// The first pass of a job's jumps need not be a whole epoch: it may be a short trial run, or the rest of a resumed one. And
// the next job may have another order. So records are learned again from each pass that the last ones did not explain.

const (
	// minRecords and maxJumps bound a pass from which records are learned; the latter for all data sets together.
	minRecords, maxJumps = 256, 1 << 20
)

// boundJumps keeps the jumps of all data sets within maxJumps.
func (ct *catalog) boundJumps(s *dataSet, sc *scatter) {
	all := 0
	for _, other := range ct.sets {
		if other.scatter != nil {
			all += other.scatter.Len()
		}
	}
	sc.Bound(all > maxJumps, s.isLoose())
}

// endPass learns from a pass if that is worthwhile, and begins the next.
func (ob *observer) endPass(s *dataSet, a *prefetch.Access) {
	sc := s.scatter
	known := ob.catalog.recordsOf(a.Ino)
	hasExactRecords := known != nil && known.exact()
	if !s.fills() && !hasExactRecords && sc.Teaches(s.superseded()) {
		ob.learnRecords(s, a)
	}
	sc.NextPass()
}

// exact reports whether records are beyond doubt: they have a plan, or a seed, which fits only the right number of rows.
func (s *dataSet) exact() bool {
	return s.orders.KnowsSeed() || !s.learned() && s.orders.Live() > 0
}

// learnRecords makes a data set of the ranges of a pass, now that the next has begun. Its first index is the order of that
// pass, so a search finds out whether the job repeats it.
func (ob *observer) learnRecords(s *dataSet, a *prefetch.Access) {
	sc := s.scatter
	pass, next := sc.Pass()
	ended := sc.Shuffled(pass[:next])
	if len(ended) < minRecords {
		return
	}
	before := s
	if s.superseded() {
		before = sc.records
		ob.catalog.drop(before)
	}
	if planned := ob.catalog.recordsOf(a.Ino); planned != nil { // by a job that is gone
		ob.catalog.takeCounters(before, planned)
		ob.catalog.drop(planned)
	}
	set := ob.catalog.newRecordSet(s.Root, len(ended), true)
	ob.continueJob(set, before)
	var begun []int32
	if rows := s.findRows(ended); rows != nil {
		begun = ob.catalog.addRows(set, rows, pass, next)
	} else {
		ob.catalog.addJumps(set, ended)
	}
	if len(set.files) == len(before.files) { // the searches would fail as before
		set.orders.InheritFailures(&before.orders)
	}
	set.account.Read(set.bytes)
	set.epochs.Turn()
	s.pace.weight, sc.records = 0, set
	ob.retainer.divideSpace()
	for _, n := range begun {
		set.epochs.Visit(n)
		set.orders.AddToSample(order.Visit{Process: a.Process, File: n})
	}
}

// continueJob lets a new data set take over a job at the end of an epoch.
func (ob *observer) continueJob(s, before *dataSet) {
	s.mode = before.mode
	s.pace = before.pace
	log := before.byEpoch
	ob.catalog.takeCounters(s, before)
	if before.learned() {
		ob.catalog.succeed(s, before)
		seeds, _ := before.orders.Seeds()
		s.orders.SetSeeds(seeds, false)
		s.byEpoch = log
		s.byEpoch.shuffle = follow.LastShuffle{} // it has the other's numbers for the records
		if before.hasJustTurned() {
			return
		}
	}
	s.byEpoch.end(s.counters())
}

// hasJustTurned reports whether a data set of learned records has seen the end of an epoch that a pass has just shown.
func (s *dataSet) hasJustTurned() bool { return s.epochs.Visited < minRecords/2 }

// succeed gives a data set the job's number and the count of epochs of the one that it replaces.
func (ct *catalog) succeed(s, before *dataSet) {
	s.id, s.epochs.Number = before.id, before.epochs.Number
	if before.hasJustTurned() {
		s.epochs.Number--
	}
}

// addJumps fills a new data set with one record for each jump of a pass.
func (ct *catalog) addJumps(s *dataSet, pass []record) {
	var index []int32
	for _, jump := range pass {
		if n := ct.addRecord(s, jump); int(n) == len(index) {
			index = append(index, n)
			s.epochs.Visit(n)
		}
	}
	s.records.sort()
	s.orders.SetFirstPass([][]int32{index}, nil)
}

// superseded reports whether the data set's job is reported as one of records.
func (s *dataSet) superseded() bool {
	return s.scatter != nil && s.scatter.records != nil && !s.scatter.records.dropped
}

// plannedFor returns the data set with the plans for the file that s has read last, or nil unless all files that it has read
// have plans. Its reads are then what the plans leave out, such as an index.
func (ct *catalog) plannedFor(s *dataSet) (planned *dataSet) {
	if s.records != nil || !s.largeFiles() {
		return nil
	}
	var last *file
	for i := range s.files {
		f := &s.files[i]
		if f.visits == 0 {
			continue
		}
		set := ct.recordsOf(f.ino)
		if set == nil || set.learned() {
			return nil
		}
		if last == nil || f.idle(ct.now) < last.idle(ct.now) {
			last, planned = f, set
		}
	}
	return planned
}

// gatherCounters keeps the reads inside and outside records together, in the data set that is reported.
func (ob *observer) gatherCounters() {
	ct := ob.catalog
	for _, s := range ct.sets {
		if sc := s.scatter; sc != nil && sc.records != nil && sc.records.dropped {
			ct.takeCounters(s, sc.records)
			sc.records = nil
		}
		if planned := ct.plannedFor(s); planned != nil {
			ct.takeCounters(planned, s)
		} else if s.superseded() {
			ct.takeCounters(s.scatter.records, s)
		}
	}
}
