package planner

import (
	"github.com/spokefs/spokefs/prefetch/internal/follow"
	"github.com/spokefs/spokefs/prefetch/internal/model"
	"github.com/spokefs/spokefs/prefetch/internal/order"
)

// Search is a search for the order of one data set.
type Search struct {
	*follow.Search
	set *dataSet
}

// Searched takes a search that has ended.
func (p *Planner) Searched(job *Search) {
	if s := job.set; !s.dropped {
		s.Orders.Searched(p.observer.withEffects(s), job.Search)
	}
}

// forOrders describes the data set to its Orders, for a call that has no effects.
func (s *dataSet) forOrders() *follow.Set {
	return &follow.Set{
		Now: s.env.now, Epochs: s.epochs,
		Files: len(s.files), MeanSize: s.meanSize(), Share: s.share,
		Visits: s.seq, Waited: s.waited, Active: s.env.now.Sub(s.last) < staleAfter,
		Records: s.records != nil, Rows: s.records != nil && s.records.rows,
	}
}

// withEffects is forOrders for a call that may have effects.
func (ob *observer) withEffects(s *dataSet) *follow.Set {
	set := s.forOrders()
	set.Effects = orderEffects{s, ob}
	return set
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
