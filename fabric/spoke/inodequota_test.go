package spoke_test

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// limit returns a directory, made if necessary, room for so many inodes beside itself.
func (s *farSite) limit(h *local.Hub, p string, inodes int64) {
	dir := s.mkdir(p)
	s.sync(dir)
	s.must(h.Engine().SetQuota(s.t.Context(), &namespace.SetQuota{Dir: dir, Path: p, Inodes: inodes + 1}))
}

// fill makes files in a directory until its quota is reached, and says how many.
func (s *farSite) fill(dir fabric.Ino) (n int) {
	for ; n < 1000; n++ {
		_, _, err := s.fs().Make(s.t.Context(), dir, fmt.Sprint(time.Now().UnixNano(), n), fabric.NodeSpec{Type: fabric.TypeFile})
		if err != nil {
			if fabric.CodeOf(err) != fabric.Quota {
				s.t.Error(err)
			}
			break
		}
	}
	return n
}

func TestUnpackingUnderAQuotaTakesAFewRoundTrips(t *testing.T) {
	twoSites(t, fabric.Policy{}, func(t *testing.T, h *local.Hub, a, b *farSite) {
		a.limit(h, "q", 1000)
		if n := trips(func() { a.unpack("q/d", 200) }); n > 20 {
			t.Errorf("%d round trips", n)
		}
		if told, seen := a.entries("q/d"), b.entries("q/d"); len(told) != 200 || !slices.Equal(told, seen) {
			t.Errorf("told %+v\nseen %+v", told, seen)
		}
	})
}

// Each creation that was answered has its room, and none is left: in a quota of their own, or in the root's.
func TestTwoSitesFillAQuotaExactly(t *testing.T) {
	for _, top := range []string{"q", "."} {
		twoSites(t, fabric.Policy{}, func(t *testing.T, h *local.Hub, a, b *farSite) {
			b.who.Commit = fabric.CommitSync
			if a.limit(h, top, 202); top == "." {
				a.limit(h, "0", 5000)
			}
			var wg sync.WaitGroup
			var made [2]int
			dirs := []fabric.Ino{a.mkdir(top + "/0"), b.mkdir(top + "/1")}
			for i, s := range []*farSite{a, b} {
				wg.Go(func() { made[i] = s.fill(dirs[i]) })
			}
			wg.Wait()
			if there := [2]int{len(b.entries(top + "/0")), len(a.entries(top + "/1"))}; there != made || made[0]+made[1] != 200 {
				t.Errorf("in %s %v were made and %v are there", top, made, there)
			}
		})
	}
}

func TestCreditOutlivesItsSessionAndComesBack(t *testing.T) {
	eachReturn(t, fabric.Policy{}, func(t *testing.T, h *local.Hub, a, b *farSite, back func()) {
		a.limit(h, "q", 100)
		a.mkdir("q/d")
		a.sync(a.add("q/d/1", ""))
		a.Sever()
		a.add("q/d/2", "")
		b.must(b.setMode(b.ino("q/d"), 0o755)) // which ends the session, without a look at the names
		made := b.fill(b.ino("q"))
		back()
		b.sees("q/d", "{1: 2:}")
		if made += b.fill(b.ino("q")); made != 97 {
			t.Errorf("%d more fit", made)
		}
	})
}

// The steps made while more credit was being asked for come out of the answer.
func TestCutOffSiteStopsAtItsCredit(t *testing.T) {
	twoSites(t, fabric.Policy{FailAfter: time.Second}, func(t *testing.T, h *local.Hub, a, b *farSite) {
		a.limit(h, "q", 100)
		dir, made := a.mkdir("q/d"), 0
		for ; made < 100; made++ {
			if made == 11 { // more was asked for at 6 of 12
				time.Sleep(3 * rtt)
				a.Sever()
			}
			if _, _, err := a.fs().Make(t.Context(), dir, fmt.Sprint(made), fabric.NodeSpec{Type: fabric.TypeFile}); err != nil {
				break
			}
			time.Sleep(time.Millisecond)
		}
		time.Sleep(expiry)
		made += b.fill(b.ino("q"))
		if returns["healed"](a); made != 99 || a.Status().Parked != 0 {
			t.Errorf("%d were made, %d parked", made, a.Status().Parked)
		}
	})
}

func TestNoStepLeavesItsTree(t *testing.T) {
	twoSites(t, fabric.Policy{}, func(t *testing.T, h *local.Hub, a, _ *farSite) {
		a.limit(h, "q", 3)
		in, out := a.mkdir("q/d"), a.mkdir("out")
		a.fill(in)
		a.add("out/file", "")
		if _, _, err := a.fs().Rename(t.Context(), out, "file", in, "file", fabric.RenameReplace); fabric.CodeOf(err) != fabric.Quota {
			t.Errorf("into a full tree: %v", err)
		}
	})
}

func TestQuotaEndsBesideSteps(t *testing.T) {
	twoSites(t, fabric.Policy{}, func(t *testing.T, h *local.Hub, a, _ *farSite) {
		a.limit(h, "q", 100)
		a.add("q/1", "")
		a.add("q/2", "")
		a.must(h.Engine().DropQuota(t.Context(), a.ino("q")))
		for q := range namespace.Quotas(h.State()) {
			t.Errorf("%+v is left", q)
		}
	})
}
