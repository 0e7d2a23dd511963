package planner

import (
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/prefetch/internal/detect"
	"github.com/spokefs/spokefs/prefetch/internal/extent"
	"github.com/spokefs/spokefs/prefetch/internal/format"
	"github.com/spokefs/spokefs/prefetch/internal/jumps"
	"github.com/spokefs/spokefs/prefetch/internal/model"
)

// If the files in which a job jumps about fit into the cache, the fill model fetches them whole. Otherwise the ranges that it
// reads become a data set of records once they come again (passes.go).

const (
	maxScatters = 64 // of files outside data sets
	// strideMemory is how many reads it may take to find the stripes of a job's next file.
	strideMemory = 1024
)

// scatter is the jumps in the large files of one data set, or in one loose file.
type scatter struct {
	*jumps.Tracker
	records *dataSet // that was learned
}

// noRun stands for a run that has been forgotten. It is never changed.
var noRun jumps.Run

// scattered reports whether the data set is being read at random inside its files.
func (s *dataSet) scattered() bool { return s.scatter != nil && s.scatter.Random() }

// scatterOf returns the state for a read of a file. It is nil until a read has missed.
func (ob *observer) scatterOf(s *dataSet, a *prefetch.Access) *scatter {
	sc := s.scatter
	if s.isLoose() {
		sc = ob.scatters[a.Ino]
	}
	if sc != nil || a.Hit == prefetch.Resident {
		return sc
	}
	sc = &scatter{Tracker: jumps.New()}
	if !s.isLoose() {
		s.scatter = sc
		return sc
	}
	if len(ob.scatters) >= maxScatters {
		clear(ob.scatters)
	}
	ob.scatters[a.Ino] = sc
	return sc
}

// followJumps takes a read of a large file that no plan expected. records is the data set of records that has taken it, or nil.
func (ob *observer) followJumps(s, records *dataSet, a *prefetch.Access, r *jumps.Run, begun bool) {
	indexed := ob.event.Claim.Indexed || format.Indexed(a.Kind)
	if a.Size < extent.LargeFile || indexed || a.Mode == prefetch.Off {
		return
	}
	sc := ob.scatterOf(s, a)
	if sc == nil {
		return
	}
	read := sc.Note(r, begun, a)
	if records != nil {
		s.lastRead = ob.now
		sc.noteRecord(records, read.Sample)
	}
	if sc.Random() && records == nil { // each jump counts as an open
		isOpen := r.CountAsOpen(begun)
		s.countJump(begun, isOpen && read.Missed, ob.now)
		if read.Missed {
			ob.showMiss(s, model.JumpMiss, s.find(a.Ino), a, r.Range)
		}
	}
	if read.JudgeNow {
		ob.judge(s, sc, a)
	}
	if read.Sample && s.scattered() && sc.PassOver() {
		ob.endPass(s, a)
	}
}

// noteRecord takes a read that a data set of records has taken.
func (sc *scatter) noteRecord(records *dataSet, sample bool) {
	if records.learned() {
		sc.records = records
	}
	if sample && records.forecast().Trusted() {
		sc.Explain()
	}
}

// judge has the jumps judged. A job that begins to read at random gets a data set, and loses what was held for it.
func (ob *observer) judge(s *dataSet, sc *scatter, a *prefetch.Access) {
	wasRandom, wasBlended := sc.Random(), s.blended()
	sc.Judge(ob.page, s.orders.Planned())
	ob.catalog.boundJumps(s, sc)
	if wasBlended && !s.blended() {
		ob.retainer.unholdAll(s)
	}
	if sc.Random() && !wasRandom {
		if s.isLoose() {
			delete(ob.scatters, a.Ino)
			s = ob.catalog.newSet(detect.Candidate{Root: a.Parent, Kind: a.Kind}, 1)
			ob.catalog.claim(s, a.Ino, a.Size)
			s.scatter = sc
		} else {
			ob.retainer.unholdAll(s)
		}
		s.orders.Clear()
		s.sweep.restart()
	}
}

// fills reports whether the files that a job jumps about in are fetched whole.
func (s *dataSet) fills() bool {
	return s.scatter != nil && model.Fills(s.scatter.Tracker, s.share, s.mode)
}

// strided reports whether the job reads stripes, so that whole files are not worth fetching.
func (s *dataSet) strided() bool { return s.stridedFor > 0 }

// noteStripe takes a read that is part of a regular pattern. The first reads of its file may have looked random.
func (ob *observer) noteStripe(s *dataSet, ino fabric.Ino) {
	s.stridedFor = strideMemory
	delete(ob.scatters, ino)
	if sc := s.scatter; sc != nil && sc.records == nil && slices.Equal(sc.Files(), []fabric.Ino{ino}) {
		s.scatter = nil
	}
}

// showMiss shows the models a miss inside a sample.
func (ob *observer) showMiss(s *dataSet, what model.Kind, n int32, a *prefetch.Access, sample record) {
	ob.event.Sample = sample
	ob.show(s, what, n, a)
}
