package growth

import (
	"slices"
	"testing"
)

// keepsGrowing judges at least four evenly spaced samples. Caches fill during the first quarter, so that is ignored.
// Each later quarter counts with its lowest sample, because garbage comes and goes. A leak raises that floor both times,
// and by more than slack in all.
func keepsGrowing(samples []int64, slack int64) (floors [3]int64, growing bool) {
	for i := range floors {
		floors[i] = slices.Min(samples[(i+1)*len(samples)/4 : (i+2)*len(samples)/4])
	}
	leastRise := min(floors[1]-floors[0], floors[2]-floors[1])
	return floors, leastRise > slack/4 && floors[2]-floors[0] > slack
}

func TestVerdict(t *testing.T) {
	for _, c := range []struct {
		name    string
		at      func(i int64) int64
		growing bool
	}{
		{"constant", func(int64) int64 { return 500 }, false},
		{"a leak", func(i int64) int64 { return 3 * i }, true},
		{"a leak below garbage", func(i int64) int64 { return 3*i + i%10*1000 }, true},
		{"a leak in steps", func(i int64) int64 { return i / 20 * 80 }, true},
		{"a leak that begins late", func(i int64) int64 { return 10 * max(i-40, 0) }, true},
		{"a drift within the slack", func(i int64) int64 { return i }, false},
		{"garbage", func(i int64) int64 { return i % 10 * 1000 }, false},
		{"a cache that fills", func(i int64) int64 { return 100 * min(i, 45) }, false},
		{"one step", func(i int64) int64 { return i / 70 * 1000 }, false},
		{"shrinking", func(i int64) int64 { return 1000 - 5*i }, false},
	} {
		var samples []int64
		for i := range int64(100) {
			samples = append(samples, c.at(i))
		}
		if floors, growing := keepsGrowing(samples, 100); growing != c.growing {
			t.Errorf("%s: growing is %v, with the floors %v", c.name, growing, floors)
		}
	}
}
