package planner

import (
	"testing"

	"github.com/spokefs/spokefs/prefetch/internal/order"
)

func TestADesertedOrderTakesItsNextEpochAlong(t *testing.T) {
	const n = 100
	s := &dataSet{fileTable: fileTable{files: make([]file, n)}}
	first := s.addSchedule(positions(n), order.Found{})
	s.addSchedule(positions(n), order.Found{}).prev = first
	first.Match(0)
	s.seq += 3 * maxAbsence
	s.removeDeserted()
	if left := len(s.orders.list); left > 0 {
		t.Errorf("%d orders are left", left)
	}
}
