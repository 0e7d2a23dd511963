package namespace

import (
	"slices"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
)

func TestUnkept(t *testing.T) {
	at := func(d time.Duration) fabric.Time { return fabric.Time(d) }
	all := []Snapshot{
		{Name: "a", Taken: at(time.Hour), Auto: true}, {Name: "manual", Taken: at(90 * time.Minute)},
		{Name: "b", Taken: at(2 * time.Hour), Auto: true}, {Name: "c", Taken: at(3 * time.Hour), Auto: true},
	}
	for i := range all { // as the hub has them
		all[i].seq = uint32(i + 7)
	}
	for _, c := range []struct {
		tiers []Tier
		want  []string
	}{
		{nil, nil},
		{[]Tier{{time.Hour, 3}}, nil},
		{[]Tier{{time.Hour, 1}}, []string{"a", "b"}},
		{[]Tier{{24 * time.Hour, 7}}, []string{"b", "c"}},
		{[]Tier{{time.Minute, 1}}, []string{"a", "b", "c"}}, // its first snapshot is due at once
		{[]Tier{{0, 1}}, nil},
	} {
		if got := Unkept(c.tiers, all, at(3*time.Hour+30*time.Minute)); !slices.Equal(got, c.want) {
			t.Errorf("%v removes %q, want %q", c.tiers, got, c.want)
		}
	}
}
