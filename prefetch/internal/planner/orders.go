package planner

import (
	"time"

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
		s.Orders.Searched(s.forOrders(), job.Search)
	}
}

// forOrders describes the data set to its Orders.
func (s *dataSet) forOrders() *follow.Set {
	return &follow.Set{
		Effects: orderEffects{s}, Now: s.env.now, Epochs: s.epochs,
		Files: len(s.files), MeanSize: s.meanSize(), Share: s.share,
		Visits: s.seq, Waited: s.waited, Active: s.env.now.Sub(s.last) < staleAfter,
		Records: s.records != nil, Rows: s.records != nil && s.records.rows,
	}
}

// orderEffects implements follow.Effects.
type orderEffects struct{ *dataSet }

func (e orderEffects) Search(job *follow.Search) { e.planner.effects.Search(&Search{job, e.dataSet}) }
func (e orderEffects) Survey()                   { e.planner.catalog.survey(e.Candidate) }
func (e orderEffects) PlanMoved()                { e.account.ResetWaste(model.Plan) }

func (e orderEffects) Reached(plan *order.Schedule, position int) {
	e.planner.passUnseen(e.dataSet, plan, position)
}

func (e orderEffects) Foretold(file int32, planned bool) {
	m, f := model.OrderOrPlan(planned), &e.files[file]
	e.account.Foretold(m, f.size, e.planner.space)
	e.planner.gate.Foretold(e.features(f.first, m, 0))
}

// reach returns within how many visits a file must be read to be worth keeping.
func (p *Planner) reach(s *dataSet) int {
	return s.Orders.Reach(follow.Budget{Soon: p.soon(s), Share: s.share, MeanSize: s.meanSize()})
}

// soon returns how many of the next visits of each schedule are urgent.
func (p *Planner) soon(s *dataSet) int {
	byTime := p.horizon() / max(s.pace.interval, 10*time.Microsecond)
	mean := s.meanSize()
	return max(2, int(min(int64(byTime), 4*p.link.Window(true)/mean, p.space/4/mean))/s.Orders.Lanes())
}
