package replay

import (
	"testing"
	"time"

	"github.com/spokefs/spokefs/internal/testenv"
	"github.com/spokefs/spokefs/prefetch"
)

// runOnLink runs a trace on a link of so many bytes per second, with a cache of so many bytes.
func runOnLink(t *testing.T, trace *Trace, rate float64, cache int64, mode prefetch.Mode) Result {
	t.Helper()
	s := Setting{Cache: 1, Link: 1, RTT: 60 * ms, MaxSeed: 1, Mode: mode}
	unit := run(t, trace, s, "static")
	s.Cache = float64(cache) / float64(unit.CacheBytes)
	s.Link = rate / float64(run(t, trace, s, "static").LinkRate)
	return run(t, trace, s, Learned)
}

var rates = []float64{256e6 / 8, 1e9 / 8}

func fetchedByTheRule(r Result) (bytes int64) {
	for _, job := range r.Jobs {
		for _, m := range job.Models {
			if m.Name == "rest" {
				bytes += m.Fetched
			}
		}
	}
	return bytes
}

func TestAShuffledFileThatFitsKeepsItsFirstEpochBusy(t *testing.T) {
	for _, c := range []struct {
		size, sample, demand int64
		minAU                float64
	}{
		{300 * miB, 100 * kiB, 12e6, 0.75},
		{300 * miB, 16 * kiB, 4e6, 0.75},
		{4096 * miB, 200 * kiB, 20e6, 0.8}, // the fill model alone reaches 0.82, and the rule must not get in its way
	} {
		g, size := newGenerator(), c.size
		g.Lead = 500 * ms
		for i, n := range g.rand.Perm(int(size / c.sample)) {
			at := time.Duration(int64(i/16*16)*c.sample) * time.Second / time.Duration(c.demand)
			g.read(at, i/16%4, sample{"set/train.h5", size}, int64(n)*c.sample, c.sample)
		}
		for _, rate := range rates {
			r := runOnLink(t, &g.Trace, rate, 3*size, prefetch.Balanced)
			t.Logf("samples of %d bytes at %.0f MB/s: AU %.2f", c.sample, rate/1e6, r.AU)
			if r.AU < c.minAU {
				t.Errorf("want an AU of at least %.2f", c.minAU)
			}
		}
	}
}

// browse is one reader that takes some files of a set at random.
func browse(files, reads int, size int64) *Trace { return browseKind("jpg", files, reads, size) }

func browseKind(suffix string, files, reads int, size int64) *Trace {
	g := newGenerator()
	g.Lead = 0
	set := g.shuffle(g.files("set", suffix, files, files/100, fixed(size)))
	for i, f := range set {
		g.Unread[f.name] = f.size
		if i < reads {
			g.read(time.Duration(i)*ms, 0, f, 0, f.size)
		}
	}
	return &g.Trace
}

// clips reads the header and one short piece of each video.
func clips() *Trace {
	g := newGenerator()
	for i, f := range g.shuffle(g.files("videos", "mp4", 40, 0, fixed(6*miB))) {
		g.read(time.Duration(i)*100*ms, i%2, f, 0, 4*kiB)
		g.read(time.Duration(i)*100*ms, i%2, f, g.rand.Int64N(f.size-128*kiB), 128*kiB)
	}
	return &g.Trace
}

func TestTheRuleLeavesAloneWhoReadsALittleOfALargeSet(t *testing.T) {
	for name, c := range map[string]struct {
		trace *Trace
		cache int64
		mode  prefetch.Mode
	}{
		"the set is larger than the cache": {browse(10_000, 500, 4*kiB), 20 * miB, prefetch.Balanced},
		"the waits do not pay for the set": {browse(50_000, 6, 4*kiB), 100 << 30, prefetch.Balanced},
		"each file is a sample":            {browse(4000, 1000, 100*kiB), 100 << 30, prefetch.Balanced},
		"one piece is read of each file":   {clips(), 100 << 30, prefetch.Balanced},
		"the mode is frugal":               {browse(1000, 500, 4*kiB), 100 << 30, prefetch.Frugal},
	} {
		for _, rate := range rates {
			if bytes := fetchedByTheRule(runOnLink(t, c.trace, rate, c.cache, c.mode)); bytes > 0 {
				t.Errorf("%s, at %.0f MB/s: the rule has fetched %d bytes", name, rate/1e6, bytes)
			}
		}
	}
}

func TestAPageOfThumbnailsMovesAtMostThreeTimesItsBytes(t *testing.T) {
	const shown, size = 100, 10 * kiB
	for _, rate := range rates {
		if bytes := fetchedByTheRule(runOnLink(t, browse(3700, shown, size), rate, 100<<30, prefetch.Balanced)); bytes > 2*shown*size {
			t.Errorf("at %.0f MB/s, the rule has fetched %d bytes", rate/1e6, bytes)
		}
	}
}

// Whenever the reader stops, the link has not been busy for much longer than four times its waits.
func TestAWrongBetCostsABoundedMultipleOfTheWaits(t *testing.T) {
	for _, rate := range rates {
		fetched := int64(0)
		for _, reads := range []int{10, 30, 100, 300} {
			r := runOnLink(t, browse(50_000, reads, 4*kiB), rate, 100<<30, prefetch.Balanced)
			fetched = fetchedByTheRule(r)
			if most := 4.5 * rate * (r.Stall + 100*ms).Seconds(); float64(fetched) > most {
				t.Errorf("%d reads at %.0f MB/s: %d bytes for waits of %v", reads, rate/1e6, fetched, r.Stall)
			}
		}
		if fetched == 0 {
			t.Errorf("the rule has fetched nothing at %.0f MB/s", rate/1e6)
		}
	}
}

func TestNoWorkloadLosesToTheRule(t *testing.T) {
	testenv.Long(t)
	for name, without := range map[string]struct{ au, megabytes float64 }{ // before there was the rule
		"npz3d":       {0.974, 59938},
		"tfrecord":    {0.960, 4840},
		"cosmo":       {0.431, 14509},
		"images":      {0.750, 11288},
		"imagestorch": {0.966, 11521},
		"shards":      {0.974, 14896},
		"parquet":     {0.623, 5784},
		"safetensors": {0.786, 9009},
		"ckpteval":    {0.749, 2739},
		"curriculum":  {0.908, 14644},
		"mixed":       {0.954, 7361},
		"uniform":     {0.275, 1262},
		"zipf":        {0.782, 350},
		"onepass":     {0.399, 440},
		"wrongplan":   {0.275, 1262},
		"blended":     {0.552, 4382},
	} {
		r := run(t, generate(t, name, 1), central, Learned)
		if r.AU < without.au-0.02 || float64(r.WANBytes) > 1.2e6*without.megabytes {
			t.Errorf("%s: AU %.3f for %d MB, and %+v without the rule", name, r.AU, r.WANBytes/1e6, without)
		}
	}
}

// roomy has a cache that holds the data set, and a link so fast that a few waits pay for all of it.
var roomy = Setting{Cache: 4, Link: 30, RTT: 60 * ms, MaxSeed: 1}

func TestReadersOfAPartOfASetThatFitsKeepTheirBytes(t *testing.T) {
	for name, megabytes := range map[string]float64{"zipf": 76, "curriculum": 923} { // before there was the rule
		if r := run(t, generate(t, name, 0.3), roomy, Learned); float64(r.WANBytes) > 1.2e6*megabytes {
			t.Errorf("%s: %d MB, and %.0f without the rule", name, r.WANBytes/1e6, megabytes)
		}
	}
}

// No model expects the files of a job that draws them with replacement. Without the rule, its AU is 0.68.
func TestAReaderOfMostSamplesGetsTheRest(t *testing.T) {
	if r := run(t, generate(t, "uniform", 0.3), roomy, Learned); r.AU < 0.74 {
		t.Errorf("AU %.3f, want at least 0.74", r.AU)
	}
}

// The modules of a conda environment with PyTorch look like a data set with class directories. An import reads a tenth of them.
func TestModulesAreNotTakenForSamples(t *testing.T) {
	for _, rate := range rates {
		if r := runOnLink(t, browseKind("pyc", 11_000, 1100, 20*kiB), rate, 100<<30, prefetch.Balanced); r.HitRatio < 0.85 {
			t.Errorf("hit ratio %.2f at %.0f MB/s, want at least 0.85", r.HitRatio, rate/1e6)
		}
	}
}
