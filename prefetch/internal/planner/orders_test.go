package planner

import (
	"testing"

	"github.com/spokefs/spokefs/internal/base/randperm"
	"github.com/spokefs/spokefs/prefetch/internal/order"
)

func TestADesertedOrderTakesItsNextEpochAlong(t *testing.T) {
	const n = 100
	s := &dataSet{fileTable: fileTable{files: make([]file, n)}}
	first := s.addSchedule(randperm.Identity(n), order.Found{})
	s.addSchedule(randperm.Identity(n), order.Found{}).prev = first
	first.Match(0)
	s.seq += 3 * maxAbsence
	s.removeDeserted()
	if left := len(s.orders.list); left > 0 {
		t.Errorf("%d orders are left", left)
	}
}
