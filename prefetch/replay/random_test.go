package replay

import (
	"cmp"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/internal/testenv"
)

var firstSeed = flag.Uint64("seed", 0, "the first seed of the fresh random workloads; 0 draws one")

// Nobody can tune the planner for these workloads. Each bound is more than five standard errors from the mean of the 120
// seeds from 7001. There G had a mean of 0.37 and a deviation of 0.34, and the logarithm of the relative bytes 0.00 and 0.09.
func TestFreshRandomWorkloads(t *testing.T) {
	testenv.Long(t)
	const count, minG, maxBytes = 40, 0.07, 1.09
	first := cmp.Or(*firstSeed, rand.Uint64N(1<<40))
	fmt.Printf("%s: -seed %d\n", t.Name(), first) // the log would be lost if a run never ended
	var g, logBytes float64
	for seed, scored := first, 0; scored < count; seed++ {
		trace, err := Generate(randomWorkload, seed, 1)
		if err != nil {
			t.Fatal(err)
		}
		if s := evaluate(t, trace, Learned); s.G != nil {
			scored++
			g += max(-1, min(*s.G, 1)) / count // where there is little to win, G has no bounds
			logBytes += math.Log(float64(s.Result.WANBytes)/float64(s.Best.WANBytes)) / count
		}
	}
	t.Logf("mean G %.2f, for %.2f times the bytes of the best simple cache", g, math.Exp(logBytes))
	if g < minG || math.Exp(logBytes) > maxBytes {
		t.Errorf("-seed %d: want a G of at least %.2f, and at most %.2f times the bytes", first, minG, maxBytes)
	}
}

func TestRandomWorkloadsUseEveryPart(t *testing.T) {
	var names strings.Builder
	for seed := range uint64(40) {
		trace, err := Generate(randomWorkload, seed, 0.01)
		if err != nil || len(trace.Reads) == 0 {
			t.Fatalf("seed %d: %v", seed, err)
		}
		names.WriteString(trace.Name)
	}
	for _, o := range orderings {
		if !strings.Contains(names.String(), o.name) {
			t.Errorf("no workload has the order %s", o.name)
		}
	}
}

// In this workload a sampler stops, and three jobs go on reading at random.
func TestRandomReadersDoNotKeepAnOrderAlive(t *testing.T) {
	trace, err := Generate(randomWorkload, 2028, 1)
	if err != nil {
		t.Fatal(err)
	}
	r := run(t, trace, central, Learned)
	for _, m := range r.Jobs[0].Models {
		if m.Wasted > r.CacheBytes/4 {
			t.Errorf("the %s model wasted %d bytes, with a cache of %d", m.Name, m.Wasted, r.CacheBytes)
		}
	}
}

func TestJobsLeaveEachOtherTheSpaceThatTheyNeed(t *testing.T) {
	testenv.Long(t)
	for _, c := range []struct {
		about           string
		seed            uint64
		cache           float64
		minAU, maxBytes float64 // relative to LRU
	}{
		{"a data set that loses files shortly before they come again gets a larger share", 32, 0.08, 1.5, 1.3},
		{"random reads leave an order the room for its urgent fetches", 1023, 0.3, 1.16, 1.15},
	} {
		trace, err := Generate(randomWorkload, c.seed, 1)
		if err != nil {
			t.Fatal(err)
		}
		setting := central
		setting.Cache = c.cache
		got, lru := run(t, trace, setting, Learned), run(t, trace, setting, "lru")
		if got.AU < c.minAU*lru.AU || float64(got.WANBytes) > c.maxBytes*float64(lru.WANBytes) {
			t.Errorf("%s: AU %.3f with %d bytes, against %.3f with %d", c.about, got.AU, got.WANBytes, lru.AU, lru.WANBytes)
		}
	}
}

// In this workload files come again within a few visits, which the planner takes for one.
func TestAFileThatIsNotKeptOutlastsItsVisit(t *testing.T) {
	trace, err := Generate(randomWorkload, 1099, 1)
	if err != nil {
		t.Fatal(err)
	}
	if got, lru := run(t, trace, central, Learned), run(t, trace, central, "lru"); got.AU < 1.08*lru.AU {
		t.Errorf("AU %.3f, against %.3f", got.AU, lru.AU)
	}
}

// In this workload, skewed reads beside a sorted pass look like epochs. Guessing on moves 1.2 times the bytes, and is slower.
func TestAGuessThatLosesToASimpleCacheIsGivenUp(t *testing.T) {
	trace, err := Generate(randomWorkload, 7059, 1)
	if err != nil {
		t.Fatal(err)
	}
	got, simple := run(t, trace, central, Learned), run(t, trace, central, "s3fifo+8")
	if got.AU < simple.AU || got.WANBytes*100 > simple.WANBytes*118 {
		t.Errorf("AU %.3f with %d bytes, against %.3f with %d", got.AU, got.WANBytes, simple.AU, simple.WANBytes)
	}
}
