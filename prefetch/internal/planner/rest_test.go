package planner

import (
	"math"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/internal/randperm"
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/prefetch/internal/walk"
)

// A few waits pay for a directory of so many files.
const glancedFiles, payingWaits, glancedName = 300, 8, "a.pyc"

// glancer is a reader of some files of one directory, whose order no model predicts.
type glancer struct {
	*world
	order           []int32
	rate, leftToday int64
}

func newGlancer() *glancer {
	g := &glancer{world: newWorld(glancedFiles, 1<<30), order: randperm.Perm(1<<31, glancedFiles)}
	g.rate, g.leftToday = math.MaxInt64, math.MaxInt64
	g.Planner.effects = g
	return g
}

func (g *glancer) DownloadLimits() (rate, bytes int64) { return g.rate, g.leftToday }

func (g *glancer) List(dir fabric.Ino) {
	entries := make([]walk.Entry, g.files)
	for i, n := range randperm.Identity(g.files) {
		entries[i] = walk.Entry{Name: glancedName, Ino: firstIno + fabric.Ino(n), Size: fileSize}
	}
	g.pending = append(g.pending, func() { g.Listed(dir, entries, true) })
}

// read reads the next files. Each takes a round trip, in which the requests of the planner end if the link is up.
func (g *glancer) read(count int, linkUp bool) {
	for _, file := range g.order[:count] {
		a := access(g.now.Add(60*time.Millisecond), file)
		a.Mode, a.Kind = prefetch.Balanced, prefetch.KindOf(glancedName)
		if !g.holding[Range{Ino: a.Ino, Len: fileSize}] {
			a.Hit = prefetch.Miss
			g.Observe(&a)
			a.Op, a.Waited = prefetch.Wait, 60*time.Millisecond
		}
		if g.Observe(&a); linkUp {
			g.settleDown()
		}
		g.Step(g.now)
	}
	g.order = g.order[count:]
}

func (g *glancer) betted() (sum prefetch.ModelReport) {
	for _, job := range g.Report(g.now).Jobs {
		for _, m := range job.Models {
			if m.Name == "rest" {
				sum.Fetched += m.Fetched
				sum.Used += m.Used
			}
		}
	}
	return sum
}

func TestABetPausesWhileNobodyReads(t *testing.T) {
	g := newGlancer()
	g.read(payingWaits, false)
	g.now = g.now.Add(2 * time.Second)
	if g.settleDown(); g.betted().Fetched > 0 {
		t.Errorf("%d bytes were fetched for a reader who has gone", g.betted().Fetched)
	}
	if g.read(1, true); g.betted().Fetched < (glancedFiles-2*payingWaits)*fileSize {
		t.Errorf("%d bytes were fetched after the next read", g.betted().Fetched)
	}
}

func TestABetKeepsWellWithinTheOperatorsLimits(t *testing.T) {
	for name, limit := range map[string]func(*glancer){
		"the rate":   func(g *glancer) { g.rate = 2_500_000 },
		"the budget": func(g *glancer) { g.leftToday = 10 * glancedFiles * fileSize },
	} {
		g := newGlancer()
		limit(g)
		if g.read(3*payingWaits, true); g.betted().Fetched > 0 {
			t.Errorf("%s is limited, and %d bytes were fetched", name, g.betted().Fetched)
		}
	}
}

func TestABetCountsAsUsedOnlyOnceItIsRead(t *testing.T) {
	const early = 20 // the files become a data set meanwhile
	g := newGlancer()
	g.read(early, true)
	if got := g.betted(); len(g.catalog.sets) != 1 || got.Fetched < glancedFiles*fileSize*9/10 || got.Used > early*fileSize {
		t.Errorf("after %d reads, %+v", early, got)
	}
	g.read(glancedFiles-early, true)
	if got := g.betted(); got.Used < got.Fetched*9/10 {
		t.Errorf("after all reads, %+v", got)
	}
}

func TestTheLinksRateCountsOnlyTheBytesThatCrossIt(t *testing.T) {
	const batch, took = 64 << 20, 100 * time.Millisecond
	for saved, want := range map[float64]float64{0: batch / 0.1, 0.9375: batch / 0.1 / 16} {
		w := newWorld(0, 1<<30)
		s, n := w.catalog.locate(firstIno, 1<<40, prefetch.NoSuffix)
		b := &Batch{flight: w.dispatcher.link.Sent(w.now, batch, true)}
		res := Result{Saved: saved}
		for u := s.files[n].first; b.bytes < batch; u++ {
			r := s.rangeOf(u)
			b.add(r, batchUnit{set: s, unit: u}, r.Len)
			res.Bytes = append(res.Bytes, r.Len)
		}
		w.Done(w.now.Add(took), b, res)
		w.Step(w.now.Add(Tick))
		forBets, shown := w.dispatcher.rate(), float64(w.Report(w.now).Bandwidth)
		if math.Abs(forBets-want) > 1 || math.Abs(shown-want) > 1 {
			t.Errorf("with a saving of %v, bets reckon with %.0f bytes a second and %.0f are shown, want %.0f", saved, forBets, shown, want)
		}
	}
}

func TestForetoldReadsAreOnlyCounted(t *testing.T) {
	g := newGlancer()
	for _, file := range g.order {
		a := access(g.now.Add(60*time.Millisecond), file)
		a.Mode, a.Foretold, a.Hit = prefetch.Balanced, true, prefetch.Miss
		g.Observe(&a)
		a.Op, a.Waited = prefetch.Wait, 60*time.Millisecond
		g.Observe(&a)
		g.settleDown()
	}
	if r := g.Report(g.now); r.Total.Fetched != 0 || len(r.Jobs) != 1 || r.Jobs[0].ID != 0 || r.Jobs[0].Read != glancedFiles*fileSize {
		t.Errorf("got %+v, want all reads outside data sets, and no fetch", r)
	}
}
