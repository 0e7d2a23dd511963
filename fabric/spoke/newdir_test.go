package spoke_test

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
)

func TestNewDirectoryIsFilledAfterTwoRoundTrips(t *testing.T) {
	twoSites(t, fabric.Policy{}, func(t *testing.T, _ *local.Hub, a, b *farSite) {
		a.mkdir("step")
		took := trips(func() {
			for i := range 5 {
				a.add(fmt.Sprint("step/", i), "weights")
			}
		})
		if took > 2 {
			t.Errorf("%d round trips", took)
		}
		b.sees("step/4", "weights")
	})
}

// A name is added before, during and after the first grant on a new directory, whose reply may be overtaken.
func TestNewDirectoryShowsNamesThatRaceWithItsGrant(t *testing.T) {
	twoSites(t, fabric.Policy{}, func(t *testing.T, _ *local.Hub, a, b *farSite) {
		for round := range 2 * 4 * 24 {
			adder := []*farSite{a, b}[round%2].fs()
			delay := time.Duration(round/2%4) * rtt
			pause := time.Duration(round/8) * rtt / 4
			name := fmt.Sprint(round)
			dir := a.mkdir(name)
			var adding sync.WaitGroup
			adding.Go(func() {
				time.Sleep(pause)
				if _, _, err := adder.Make(t.Context(), dir, "first", fabric.NodeSpec{Type: fabric.TypeFile}); err != nil {
					t.Error(err)
				}
			})
			time.Sleep(2 * rtt)
			a.DelayNextGrant(delay)
			a.ino(name)
			adding.Wait()
			a.ino(name + "/first")
			a.who.Commit = fabric.CommitSync
			a.make(name+"/second", fabric.TypeFile)
			a.who.Commit = fabric.CommitReply
			if told, seen := a.entries(name), b.entries(name); len(told) != 2 || !slices.Equal(told, seen) {
				t.Fatalf("round %d: told %+v\nseen %+v", round, told, seen)
			}
		}
	})
}
