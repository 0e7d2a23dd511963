package model

import (
	"github.com/spokefs/spokefs/prefetch/internal/epoch"
	"github.com/spokefs/spokefs/prefetch/internal/follow"
	"github.com/spokefs/spokefs/prefetch/internal/gate"
)

// ordered fetches the next files of the orders that were submitted as plans, or found by a search. Package follow has the
// rules by which a job is followed through them.
type ordered struct{ silent }

// Upcoming is the files that the known orders of a data set read next. follow.Orders implements it.
type Upcoming interface {
	Next() (follow.Entry, bool)
	LeadEnd(follow.Entry, follow.Budget) int
	OnePass(*epoch.Tracker) bool
	Failed(file int32)
}

// OrderOrPlan returns the account that is charged with the fetches for an order.
func OrderOrPlan(planned bool) gate.Model {
	if planned {
		return Plan
	}
	return Order
}

func (ordered) Observe(v View, e *Event) {
	if e.What == Failed {
		v.Upcoming().Failed(e.File.N)
	}
}

func (m ordered) Propose(v View, urgent bool) Verdict {
	upcoming := v.Upcoming()
	for next, ok := upcoming.Next(); ok; next, ok = upcoming.Next() {
		w := Want{Model: OrderOrPlan(next.Planned()), Distance: next.Distance, Displaces: next.Distance <= v.Soon()}
		if !w.Displaces && (urgent || next.Distance > m.reach(v, next)) {
			break
		}
		if verdict := offerFile(v, w, v.File(next.File), next.Offered(), View.Wanted); verdict != Refused {
			return verdict
		}
		next.Pass()
	}
	return Refused
}

// reach returns the largest distance at which an entry's order is still certain enough for a fetch.
//
// An epoch that has not begun may never begin, so only its first files are fetched. One pass is not worth more of the cache
// than that either, nor is an order that the job keeps leaving.
func (m ordered) reach(v View, next follow.Entry) int {
	s := v.Set()
	room, inMemory := v.Reach()
	keptTo := s.InEpochs || v.Ordered()
	if !next.Waiting() && keptTo && !v.Upcoming().OnePass(s.Epochs) {
		return room
	}
	lead := v.Upcoming().LeadEnd(next, follow.Budget{Soon: v.Soon(), Share: s.Share, MeanSize: s.MeanSize})
	if inMemory {
		return min(lead, room)
	}
	return lead
}
