package planner

import (
	"cmp"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/prefetch/internal/detect"
	"github.com/spokefs/spokefs/prefetch/internal/extent"
	"github.com/spokefs/spokefs/prefetch/internal/follow"
	"github.com/spokefs/spokefs/prefetch/internal/jumps"
	"github.com/spokefs/spokefs/prefetch/internal/model"
)

// restartPause is the least time that it takes to start a job again.
const restartPause = time.Second

// revisitGap is after how many other visits a small file that has been read can have a new one without that pause.
const revisitGap = 8

// minSample is the size from which a file that a walk opens again is taken for a sample, and not for a program's module.
const minSample = 64 << 10

// observer turns accesses into visits to files or records, and shows those to the models. It tells the retainer and the
// dispatcher which units have been read.
type observer struct {
	*env
	catalog    *catalog
	retainer   *retainer
	dispatcher *dispatcher

	detector detect.Detector         // of data sets among the loose files
	runs     jumps.Runs              // of all readers, in any data set
	scatters map[fabric.Ino]*scatter // of loose files
	event    model.Event             // that the models are being shown

	orderSet     follow.Set // see withEffects
	orderEffects orderEffects
}

func (ob *observer) observe(a *prefetch.Access) {
	if a.Op == prefetch.List {
		if a.Mode != prefetch.Off {
			ob.announce(model.Event{What: model.Listing, Access: *a})
		}
		return
	}
	needsContent := a.Op == prefetch.Open || a.Op == prefetch.Read || a.Op == prefetch.Wait
	if a.Size <= 0 || !needsContent {
		return
	}
	ob.event.Claim = model.Claim{}
	if a.Foretold {
		ob.observeForetold(*a)
		return
	}
	if a.Op == prefetch.Read {
		ob.dispatcher.readPieces(a)
	}
	r, begun := &noRun, false
	hasRange := a.Op != prefetch.Open && a.Len > 0
	if hasRange && hasRuns(a) && !ob.cfg.StreamsOnly {
		r, begun = ob.runs.Extend(a, ob.now, ob.page)
		r = cmp.Or(r, &noRun)
	}
	inRun := a.Op == prefetch.Read && r != &noRun
	if set := ob.catalog.recordsOf(a.Ino); set != nil && hasRange {
		if taken := ob.observeRecords(set, a, r, begun); taken {
			if inRun && (set.learned() || !set.forecast().Trusted()) {
				s, _ := ob.catalog.locate(a.Ino, a.Size, a.Kind)
				ob.followJumps(s, set, a, r, begun)
			}
			return
		}
	}
	s, n := ob.catalog.locate(a.Ino, a.Size, a.Kind)
	if s.files[n].size != a.Size {
		ob.catalog.resizeFile(s, n, a.Size)
	}
	ob.event.Claim, ob.event.Run = model.Claim{}, r.Len
	if inRun && a.Mode != prefetch.Off {
		ob.show(s, model.Arriving, n, a)
	}
	if ob.event.Claim.Striped {
		ob.noteStripe(s, a.Ino)
	}
	ob.observeFile(s, n, a, r.Len)
	if inRun && !ob.event.Claim.Sparse {
		ob.followJumps(s, nil, a, r, begun)
	}
}

// observeForetold only counts an access. It does so outside data sets, where the report has what start lists have fetched.
func (ob *observer) observeForetold(a prefetch.Access) {
	a.Mode = prefetch.Off
	s, n := ob.catalog.locateLoose(a.Ino, a.Size, a.Kind)
	ob.observeFile(s, n, &a, 0)
}

// hasRuns reports whether it matters which parts of a file are read. A query takes little even of a small table.
func hasRuns(a *prefetch.Access) bool {
	return a.Size > 1<<wholeShift || extent.IsTable(a.Kind, a.Size)
}

// observeFile takes an access to a file. run is how many bytes its reader has read in a row.
func (ob *observer) observeFile(s *dataSet, n int32, a *prefetch.Access, run int64) {
	f, claim := &s.files[n], &ob.event.Claim
	starts := a.Op == prefetch.Open || a.Op == prefetch.Read && a.Off == 0
	again := s.missedAgain(f, a) && !claim.Bounded // neighbouring tensors share a unit
	reopened := starts && s.visitOver(f, ob.now)
	if f.visits == 0 || reopened || again {
		ob.visit(s, n, a)
	} else if a.Op == prefetch.Read && f.units() > 1 && f.idle(ob.now) < staleAfter {
		s.thinkTime.add(f.idle(ob.now), a.Len, f.size)
	}
	ob.touch(s, f, a)
	switch {
	case a.Op == prefetch.Wait:
		ob.show(s, model.Waited, n, a)
		ob.wait(s, f, a)
	case a.Op == prefetch.Read && a.Len > 0:
		ob.count(s, a)
		if a.Hit == prefetch.Resident && f.size <= extent.FetchedAtOnce && f.shift&waitedBit != 0 { // the bytes came with that wait
			s.waitedBytes += a.Len
		}
		s.stridedFor = max(0, s.stridedFor-1)
		claim.Sequential = claim.Sparse || claim.Probe                           // either way, the read is explained
		if claim.Sequential || s.scattered() && !s.scatter.Streams(a.Ino, run) { // no unit is worth fetching for it
			ob.readUnits(s, n, a)
		} else {
			ob.read(s, n, a)
		}
	}
}

func (ob *observer) wait(s *dataSet, f *file, a *prefetch.Access) {
	s.waited += a.Waited
	s.waiting.add(ob.now, a.Waited)
	if a.Len == 0 { // of an open
		s.account.Uncharged(a.Missing)
	}
	if a.Len > 0 && a.Mode != prefetch.Off {
		for u, last := f.unitsOf(a, ob.event.Claim.Only); u <= last; u++ {
			ob.retainer.settle(s, u, a)
		}
	}
}

// readUnits counts a read for its units.
func (ob *observer) readUnits(s *dataSet, n int32, a *prefetch.Access) {
	if a.Mode == prefetch.Off {
		return
	}
	s.account.Read(a.Len)
	for u, last := s.files[n].unitsOf(a, ob.event.Claim.Only); u <= last; u++ {
		ob.use(s, u, a)
		if a.Hit == prefetch.Resident {
			ob.retainer.settle(s, u, a)
		}
	}
}

// visitOver reports whether a file that is opened, or read from its start, gets a new visit.
func (s *dataSet) visitOver(f *file, now fabric.Instant) bool {
	others := uint32(min(256, max(8, len(s.files)/4)))
	return f.idle(now) > model.RevisitAfter || s.seq-f.lastSeq > others || s.readThrough(f)
}

// readThrough reports whether the present visit is over: a small file has been read and the job has moved on, or
// the start, middle and end of a large one have been read.
func (s *dataSet) readThrough(f *file) bool {
	read := func(i int32) bool { return s.units[f.first+i].visit == f.visits }
	n := f.units()
	if n == 1 {
		return read(0) && s.seq-f.lastSeq > revisitGap
	}
	if n <= 4 {
		return false
	}
	return read(0) && read(n/2) && read(n-2)
}

// missedAgain reports whether a read misses a block that this visit has finished and let go. Then a second pass
// began before the first had ended, as when a file is the last of one epoch and the first of the next.
func (s *dataSet) missedAgain(f *file, a *prefetch.Access) bool {
	if a.Op != prefetch.Read || a.Hit == prefetch.Resident || f.units() == 1 {
		return false
	}
	un := &s.units[f.unitAt(a.Off+a.Len/2)]
	return un.visit == f.visits && un.flags&consumed != 0 && un.slot == 0
}

// visit takes the start of a client's pass over a file.
func (ob *observer) visit(s *dataSet, n int32, a *prefetch.Access) {
	f := &s.files[n]
	f.visits = f.visits%255 + 1
	f.shift &^= waitedBit
	if f.visits == 1 {
		for u := range s.units[f.first:][:f.units()] {
			s.units[f.first+int32(u)].visit = 0 // left from before the count wrapped around
		}
	}
	ob.dispatcher.emptyBatches = 0
	s.seq++
	s.opens++
	s.hits++
	if s.idle(ob.now) >= restartPause {
		s.resumedAt = s.seq
	}
	s.pace.visit(ob.now.Sub(s.last))
	s.last = ob.now
	if a.Mode == prefetch.Off {
		return
	}
	s.mode = a.Mode
	if ob.cfg.StreamsOnly || s.scattered() {
		return
	}
	ob.show(s, model.Visit, n, a)
	if s.isLoose() {
		s.openedBy[n] = a.Process
		// A walk that comes round again after the cache has turned over is a job with epochs.
		again := f.visits > 1 && int64(s.seq-f.lastSeq)*a.Size > ob.retainer.space/2
		sample := f.visits > 1 && a.Size >= minSample
		looksLikeData := again || sample || a.Size >= detect.Large
		if !ob.event.Claim.Walked || looksLikeData {
			ob.detect(a)
		}
	} else {
		before := s.counters()
		ob.logVisit(s, before, n, ob.follow(s, n, s.processOf(a)))
		ob.show(s, model.Counted, n, a)
		if s.records == nil && s.orders.FirstIndex() == nil && s.orders.Lost() { // only plans have shown its files
			ob.detect(a)
		}
	}
}

func (ob *observer) read(s *dataSet, n int32, a *prefetch.Access) {
	if a.Len <= 0 || a.Mode == prefetch.Off {
		return
	}
	ob.show(s, model.Read, n, a)
	ob.readUnits(s, n, a)
}

// use takes a read of a unit.
func (ob *observer) use(s *dataSet, u int32, a *prefetch.Access) {
	un := &s.units[u]
	f := &s.files[un.file]
	missed := a.Hit != prefetch.Resident
	if missed || un.cost > 0 {
		s.orders.NoteFetch()
	}
	if un.visit != f.visits && !s.isLoose() {
		s.comparison.noteRead(s, u, missed)
	}
	if un.cost > 0 {
		if missed {
			un.flags |= late
		}
		s.account.Used(un.model, int64(un.cost), missed)
		ob.dispatcher.gate.Learn(s.features(u, un.model, un.context), true)
		un.cost = 0
	} else if missed && un.flags&inFlight == 0 {
		s.account.Missed(min(a.Len, 1<<f.unitShift()))
	}
	if un.visit == f.visits {
		return
	}
	un.visit = f.visits
	un.flags &^= consumed
	ob.event.Unit = u
	ob.show(s, model.UnitRead, un.file, a)
}

// failed shows the models the files of a batch that has failed.
func (ob *observer) failed(b *Batch) {
	for i, u := range b.units {
		if u.piece == nil && !u.set.dropped {
			ob.show(u.set, model.Failed, u.set.units[u.unit].file, &prefetch.Access{Ino: b.Ranges[i].Ino})
		}
	}
}

// announce shows the models an event that concerns no file.
func (ob *observer) announce(e model.Event) {
	ob.event = e
	for _, m := range ob.catalog.loose.models {
		m.Observe(ob.catalog.loose.view, &ob.event)
	}
}

// show shows the models one of the events of an access to a file. ob.event has the other fields, and collects the claims.
func (ob *observer) show(s *dataSet, what model.Kind, n int32, a *prefetch.Access) {
	ob.event.What, ob.event.Access, ob.event.File = what, *a, s.view.File(n)
	for _, m := range s.models {
		m.Observe(s.view, &ob.event)
	}
}

// detect takes a visit to a file whose data set has not been surveyed.
func (ob *observer) detect(a *prefetch.Access) {
	if c, ok := ob.detector.Visit(a); ok {
		ob.catalog.survey(c)
	}
}
