package planner

import (
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/prefetch/internal/epoch"
	"github.com/spokefs/spokefs/prefetch/internal/follow"
	"github.com/spokefs/spokefs/prefetch/internal/model"
	"github.com/spokefs/spokefs/prefetch/internal/order"
)

// forecast is what the known orders say about a data set's future. The retainer and the dispatcher know nothing else of them.
type forecast interface {
	// NextUse returns the visits until a file is read, or never.
	NextUse(file int32) int
	// Refetch has a file that has left the cache fetched again before that.
	Refetch(file int32)

	// These say how far NextUse can be believed.
	Any() bool
	Trusted() bool
	OnePass(*epoch.Tracker) bool
	MovingWindow() bool

	// These give the shape of the epochs, in visits.
	Lanes() int
	Remaining() int
	EpochVisits() int
	Reach(follow.Budget) int
	InFirstBatches(file int32, after int) bool
}

func (s *dataSet) forecast() forecast { return &s.orders }

// Search is a search for the order of one data set.
type Search struct {
	*follow.Search
	set *dataSet
}

// Searched takes a search that has ended.
func (p *Planner) Searched(job *Search) {
	if s := job.set; !s.dropped {
		s.orders.Searched(p.observer.withEffects(s), job.Search)
	}
}

// forOrders describes the data set to its Orders, for a call that has no effects.
func (s *dataSet) forOrders() follow.Set {
	return follow.Set{
		Now: s.env.now, Epochs: s.epochs,
		Files: len(s.files), MeanSize: s.meanSize(), Share: s.share,
		Visits: s.seq, Waited: s.waited, Active: s.env.now.Sub(s.last) < staleAfter,
		Records: s.records != nil, Rows: s.records != nil && s.records.rows,
	}
}

// withEffects is forOrders for a call that may have effects. The result is reused, so that a visit allocates nothing.
func (ob *observer) withEffects(s *dataSet) *follow.Set {
	ob.orderEffects = orderEffects{s, ob}
	ob.orderSet = s.forOrders()
	ob.orderSet.Effects = &ob.orderEffects
	return &ob.orderSet
}

// orderEffects implements follow.Effects.
type orderEffects struct {
	*dataSet
	observer *observer
}

func (e orderEffects) Search(job *follow.Search) { e.observer.effects.Search(&Search{job, e.dataSet}) }
func (e orderEffects) Survey()                   { e.observer.catalog.survey(e.Candidate) }
func (e orderEffects) PlanMoved()                { e.account.ResetWaste(model.Plan) }

func (e orderEffects) Reached(plan *order.Schedule, position int) {
	e.observer.retainer.passUnseen(e.dataSet, plan, position)
}

func (e orderEffects) Foretold(file int32, planned bool) {
	m, f := model.OrderOrPlan(planned), &e.files[file]
	e.account.Foretold(m, f.size, e.observer.retainer.space)
	e.observer.dispatcher.gate.Foretold(e.features(f.first, m, 0))
}

// follow shows a visit to the models of a data set's order.
func (ob *observer) follow(s *dataSet, n int32, process uint32) follow.Match {
	v := order.Visit{Process: process, File: n}
	s.orders.Note(new(s.forOrders()), v)
	ob.retainer.learnDensities(s, n)
	ob.noteReturn(s, n, s.seq-s.files[n].lastSeq)
	onePass, visited := s.forecast().OnePass(s.epochs), s.epochs.Visited
	begun := s.epochs.Visit(n)
	if onePass && !s.forecast().OnePass(s.epochs) {
		ob.retainer.inherit(s, s.orders.FirstIndex())
	}
	if begun != nil {
		s.restarted = s.resumedAt != 0 && int(s.seq-s.resumedAt) <= 2*len(begun)
		s.orders.Turn(begun)
		s.returns.endEpoch(visited)
		s.sweep.restartAt(ob.sweepStart())
	}
	falseStart := s.restarted && s.epochs.FalseStart()
	if falseStart && s.records == nil && !s.forecast().Any() {
		ob.forgetFalseStart(s)
	}
	matched := s.orders.Visit(ob.withEffects(s), v, begun)
	if s.records == nil { // forked workers share the open of their parent
		ob.event.Expected = matched.Expected()
		ob.show(s, model.Matched, n, &prefetch.Access{Process: process})
	}
	s.returns.habit = s.judgeHabit()
	return matched
}

// forgetFalseStart makes the present epoch the job's first.
func (ob *observer) forgetFalseStart(s *dataSet) {
	s.epochs.Rewind()
	s.byEpoch = epochLog{start: s.byEpoch.start}
	s.account.ResetWaste(model.FirstEpoch)
	s.returns = returns{distinct: s.epochs.Visited}
	s.orders.RetrySearches()
	s.sweep.restartAt(ob.sweepStart())
}

// replayVisits shows a data set the last visits that its files had while they were loose.
func (ob *observer) replayVisits(s *dataSet, visited []int32) {
	for _, n := range visited {
		f := &s.files[n]
		s.seq++
		s.orders.DelayReaderSearch(s.seq) // where a thread was then does not tell where it is
		s.pace.weight += faded(f.idle(ob.now))
		ob.show(s, model.EarlierVisit, n, &prefetch.Access{})
		ob.follow(s, n, ob.catalog.loose.openedBy[ob.catalog.loose.find(f.ino)])
		f.lastSeq = s.seq
	}
}
