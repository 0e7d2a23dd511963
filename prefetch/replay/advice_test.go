package replay

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spokefs/spokefs/prefetch"
)

func newGenerator() *generator {
	return &generator{Lead: 300 * ms, Unread: map[string]int64{}, rand: rand.New(rand.NewPCG(testSeed, 4))}
}

// shuffledEpochs returns three epochs of five seconds each.
func shuffledEpochs(suffix string, count int, size int64) *Trace {
	g := newGenerator()
	files := g.files("set", suffix, count, 0, fixed(size))
	for i, f := range slices.Concat(g.epoch(files), g.epoch(files), g.epoch(files)) {
		g.sweep(5*time.Second*time.Duration(i)/time.Duration(count), 0, i%2, f, miB)
	}
	return &g.Trace
}

func TestFollowingTheAdviceHelps(t *testing.T) {
	images, shards := shuffledEpochs("jpg", 1000, 110_000), shuffledEpochs("tar", 100, 3*miB)
	frugal, slow, larger := central, central, central
	frugal.Mode = prefetch.Frugal
	slow.Link = 0.5
	larger.Cache, larger.Link = 0.75, slow.Link*(1-slow.Cache)/(1-0.75) // the same link
	for _, c := range []struct {
		advice        string
		trace         *Trace
		before, after Setting
		from, to      Policy
	}{
		{"spokefs run", images, central, central, Learned, Planned},
		{"next files are not known", shards, central, central, Learned, Planned},
		{"use balanced mode", images, frugal, central, Learned, Learned},
		{"it needs a cache of", images, slow, larger, Planned, Planned},
		{"or a link of", images, slow, central, Planned, Planned},
	} {
		before, after := run(t, c.trace, c.before, c.from), run(t, c.trace, c.after, c.to)
		if advice := fmt.Sprint(before.Jobs[0].Advice); !strings.Contains(advice, c.advice) || after.Stall > before.Stall*3/4 {
			t.Errorf("%q: the advice is %s, and the stall goes from %v to %v", c.advice, advice, before.Stall, after.Stall)
		}
		if advice := fmt.Sprint(after.Jobs[0].Advice); c.to == Planned && strings.Contains(advice, "not known") {
			t.Errorf("a job with a plan gets the advice %s", advice)
		}
	}
}
