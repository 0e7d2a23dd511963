package follow

import (
	"testing"

	"github.com/spokefs/spokefs/internal/randperm"
	"github.com/spokefs/spokefs/prefetch/internal/order"
)

func TestADesertedOrderTakesItsNextEpochAlong(t *testing.T) {
	const n = 100
	o, s := &Orders{}, &Set{Files: n}
	first := o.addSchedule(s, randperm.Identity(n), order.Found{})
	o.addSchedule(s, randperm.Identity(n), order.Found{}).prev = first
	first.Match(0)
	s.Visits += 3 * maxAbsence
	o.removeDeserted(s)
	if left := len(o.list); left > 0 {
		t.Errorf("%d orders are left", left)
	}
}
