package replay

import (
	"fmt"
	"math"
	"math/rand/v2"
	"reflect"
	"testing"
	"time"

	"github.com/spokefs/spokefs/internal/testenv"
	"github.com/spokefs/spokefs/prefetch"
)

// The tests use other seeds than the published figures, and seeds small enough for a short search.
const testSeed = 77

var central = Setting{Cache: 0.3, Link: 1.3, RTT: 60 * ms, MaxSeed: 1}

func generate(t *testing.T, name string, scale float64) *Trace {
	t.Helper()
	trace, err := Generate(name, testSeed, scale)
	if err != nil {
		t.Fatal(err)
	}
	return trace
}

func run(t *testing.T, trace *Trace, s Setting, p Policy) Result {
	t.Helper()
	r, err := Run(trace, s, p)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func evaluate(t *testing.T, trace *Trace, p Policy) Score {
	t.Helper()
	s, err := Evaluate(trace, central, p)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestTrainingWorkloadsReachTheirTargets(t *testing.T) {
	testenv.Long(t)
	names := Workloads()
	if testing.Short() {
		names = []string{"ckpteval"}
	}
	// The hit ratios of release 0.3.0. AU hides a loss of hits for as long as the job's queues last.
	// That of npz3d depends on chance, so it is the lowest of four seeds.
	released := map[string]float64{"npz3d": 0.289, "tfrecord": 0.705, "cosmo": 0.588, "images": 0.586, "imagestorch": 0.798, "shards": 0.779,
		"parquet": 0.541, "safetensors": 0.633, "ckpteval": 0.779, "curriculum": 0.591, "mixed": 0.836}
	var sum, scored float64
	for _, name := range names {
		s := evaluate(t, generate(t, name, 1), Learned)
		if s.WAN > 1.10 {
			t.Errorf("%s: %.2f times the WAN bytes of LRU, want at most 1.10", name, s.WAN)
		}
		if s.Result.HitRatio < released[name]-0.02 {
			t.Errorf("%s: hit ratio %.3f, want at most 0.02 below %.3f", name, s.Result.HitRatio, released[name])
		}
		if s.G == nil {
			t.Fatalf("%s: the best baseline is as good as the oracle", name)
		}
		t.Logf("%s: AU %.3f, G %.2f, WAN %.2f", name, s.Result.AU, *s.G, s.WAN)
		if sum, scored = sum+*s.G, scored+1; *s.G < 0.45 {
			t.Errorf("%s: G is %.2f, want at least 0.45", name, *s.G)
		}
	}
	if mean := sum / scored; mean < 0.75 && !testing.Short() {
		t.Errorf("mean G is %.2f, want at least 0.75", mean)
	}
}

func TestUnpredictableReadsCostLittle(t *testing.T) {
	testenv.Long(t)
	for _, name := range GuardWorkloads() {
		policy, maxWAN := Learned, 1.03
		if name == "wrongplan" {
			policy, maxWAN = Planned, 1.10 // a plan is believed until it has been wrong for a while
		}
		s := evaluate(t, generate(t, name, 1), policy)
		t.Logf("%s: AU %.3f against %.3f, WAN %.3f", name, s.Result.AU, s.NoPrefetch.AU, s.WAN)
		if s.Result.AU < 0.97*s.NoPrefetch.AU || s.WAN > maxWAN || s.Result.P99 > s.NoPrefetch.P99*105/100 {
			t.Errorf("%s: AU %.3f and p99 %v against %.3f and %v without prefetch; WAN %.3f\n%+v", name,
				s.Result.AU, s.Result.P99, s.NoPrefetch.AU, s.NoPrefetch.P99, s.WAN, s.Result.Jobs)
		}
	}
}

func TestBlendedCorporaBeatEverySimpleCache(t *testing.T) {
	s := evaluate(t, generate(t, "blended", 1), Learned)
	if s.Result.AU < s.Best.AU || s.Result.WANBytes > s.Best.WANBytes {
		t.Errorf("AU %.3f for %d bytes, but %s has %.3f for %d", s.Result.AU, s.Result.WANBytes, s.Best.Policy, s.Best.AU, s.Best.WANBytes)
	}
}

// Such a job also reads its files unequally often. But a cache that kept what it has would soon hold nothing that the job needs.
func TestAMovingPartOfLargeFilesIsNotKeptAsABlend(t *testing.T) {
	const windows = 1000
	g := newGenerator()
	files, order := g.files("tables", "bin", 2, 0, fixed(windows*256*kiB)), g.rand.Perm(windows)
	for i := range 8 * windows {
		at := order[(i/10+g.rand.IntN(windows/5))%windows]
		g.read(time.Duration(i/8)*50*ms, i/8%4, files[g.rand.IntN(4)/3], int64(at)*256*kiB, 256*kiB)
	}
	if ours, simple := run(t, &g.Trace, central, Learned), run(t, &g.Trace, central, "s3fifo"); ours.HitRatio < simple.HitRatio-0.02 {
		t.Errorf("hit ratio %.3f, but %.3f without the planner", ours.HitRatio, simple.HitRatio)
	}
}

// The hit ratios of shuffled epochs have closed forms, which check the simulator and the epoch model.
func TestHitRatiosMatchTheory(t *testing.T) {
	trace, s := generate(t, "images", 0.4), central
	s.Link = 10
	for policy, want := range map[Policy]float64{
		"lru":    s.Cache + (1-s.Cache)*math.Log(1-s.Cache),
		"static": s.Cache,
		Learned:  s.Cache * (1 - math.Log(s.Cache)),
		Planned:  1,
	} {
		if got := run(t, trace, s, policy).WarmHitRatio; math.Abs(got-want) > 0.04 {
			t.Errorf("%s: hit ratio %.3f, want %.3f", policy, got, want)
		}
	}
}

// subsets is a job that reads a random 30 % of a data set, and then another 30 % of which half is the same.
func subsets() (trace *Trace, total int64) {
	g := &generator{Lead: 300 * ms, Unread: map[string]int64{}, rand: rand.New(rand.NewPCG(testSeed, 2))}
	files := g.shuffle(g.files("set", "jpg", 4000, 40, fixed(110_000)))
	for _, f := range files {
		g.Unread[f.name], total = f.size, total+f.size
	}
	at := g.load(0, loader{1, 4, 16, 50 * ms}, files[:1200])
	g.load(at, loader{1, 4, 16, 50 * ms}, g.shuffle(files[600:1800]))
	return &g.Trace, total
}

func TestModesBoundTheBytes(t *testing.T) {
	trace, total := subsets()
	const needed = 1800 * 110_000
	var last Result
	for _, c := range []struct {
		mode        prefetch.Mode
		least, most int64
	}{
		{prefetch.Off, needed, needed},
		{prefetch.Frugal, needed, needed * 110 / 100},
		{prefetch.Balanced, needed, needed + 2400*110_000},
		{prefetch.Eager, total, total},
	} {
		r := run(t, trace, Setting{Cache: 3, Link: 20, RTT: 60 * ms, Mode: c.mode, MaxSeed: 1}, Learned)
		if r.WANBytes < c.least || r.WANBytes > c.most || r.HitRatio <= last.HitRatio {
			t.Errorf("%v: %d bytes and hit ratio %.2f, want %d to %d bytes and more than %.2f", c.mode, r.WANBytes, r.HitRatio, c.least, c.most, last.HitRatio)
		}
		last = r
	}
}

func TestCrawlerLeavesAJobItsWorkingSet(t *testing.T) {
	g := &generator{Lead: 300 * ms, rand: rand.New(rand.NewPCG(testSeed, 3))}
	files := g.files("set", "jpg", 1000, 10, fixed(110_000))
	var end time.Duration
	for range 6 {
		end = g.load(end, loader{1, 4, 16, 50 * ms}, g.shuffle(files))
	}
	for i, f := range g.files("tree", "c", 8000, 400, fixed(110_000)) {
		g.read(end*time.Duration(i)/8000, streamsPerJob+i%8, f, 0, f.size)
	}
	// The cache holds the data set with a third to spare, and the crawler reads eight times as much.
	r := run(t, &g.Trace, Setting{Cache: 0.15, Link: 3, RTT: 60 * ms, MaxSeed: 1}, Learned)
	if job := r.Jobs[0]; job.Files != len(files) || job.Opens-job.Hits > int64(len(files)) {
		t.Errorf("the job missed %d of %d opens, more than its first epoch: %+v", job.Opens-job.Hits, job.Opens, job)
	}
	if crawler := r.Jobs[len(r.Jobs)-1]; crawler.Hits < crawler.Opens*8/10 {
		t.Errorf("the crawler hit %d of %d files", crawler.Hits, crawler.Opens)
	}
}

// A node that runs some of a job's ranks fetches their share only.
func TestOrderIsInferredForSomeRanks(t *testing.T) {
	trace := generate(t, "imagestorch", 0.5)
	all := trace.Reads
	trace.Reads, trace.Unread = nil, map[string]int64{}
	var read int64
	for _, r := range all {
		if trace.Unread[r.File] = r.Size; r.Stream >= 12 {
			trace.Reads, read = append(trace.Reads, r), read+r.Length
		}
	}
	r := run(t, trace, Setting{Cache: 0.3, Link: 3, RTT: 60 * ms, MaxSeed: 1}, Learned)
	if want := fmt.Sprintf("shuffled with seed %d, 1 of 2 ranks", testSeed+4); r.Jobs[0].Pattern != want || r.WarmHitRatio < 0.95 || r.WANBytes > read {
		t.Errorf("%q, hit ratio %.2f, %d bytes fetched for %d read; want %q", r.Jobs[0].Pattern, r.WarmHitRatio, r.WANBytes, read, want)
	}
}

func TestRunsAreRepeatable(t *testing.T) {
	trace := generate(t, "mixed", 0.2)
	if a, b := run(t, trace, central, Learned), run(t, trace, central, Learned); !reflect.DeepEqual(a, b) {
		t.Errorf("two runs differ:\n%+v\n%+v", a, b)
	}
}

// With whole files cached, a group of interleaved readers that draws only uncached files outruns the link.
func TestSteadyStreamsHardlyWait(t *testing.T) {
	// With 8, the files read last are in the way at the turn of an epoch. With 11, one is also the next epoch's first.
	for _, seed := range []uint64{8, 11, testSeed + 1} {
		trace, err := Generate("tfrecord", seed, 1)
		if err != nil {
			t.Fatal(err)
		}
		if r := run(t, trace, central, Learned); r.WarmHitRatio < 0.98 || r.AU < 0.95 {
			t.Errorf("seed %d: hit ratio %.3f in the later epochs and AU %.3f, want at least 0.98 and 0.95", seed, r.WarmHitRatio, r.AU)
		}
	}
}

func TestLimitDemandSlowsOnlyWhatIsFaster(t *testing.T) {
	trace := &Trace{Lead: 100 * ms, Reads: []Read{{Time: time.Second, Length: 4e6}, {Time: 2 * time.Second, Length: 4e6}}}
	trace.LimitDemand(10e6)
	trace.LimitDemand(2e6)
	if trace.Lead != 100*ms || trace.Reads[0].Time != time.Second || trace.Reads[1].Time != 5*time.Second {
		t.Errorf("got %+v, want it four times as slow", trace)
	}
}

func TestANodeWithEveryFourthShardFetchesNoOthers(t *testing.T) {
	for _, suffix := range []string{"tfrecord", "parquet"} {
		g, mine := newGenerator(), []sample{}
		for i, f := range g.files("set", suffix, 64, 0, fixed(5*miB)) {
			if g.Unread[f.name] = f.size; i%4 == 1 {
				mine = append(mine, f)
			}
		}
		g.interleave(0, 0, 2, g.shuffle(mine), 256*kiB, 5e6)
		r := run(t, &g.Trace, Setting{Cache: 2, Link: 50, RTT: 60 * ms, MaxSeed: 1}, Learned)
		if times := float64(r.WANBytes) / (16 * 5 * miB); times > 1.15 {
			t.Errorf("%s: %.2f times the bytes read", suffix, times)
		}
	}
}

func TestTinyFilesAreFetchedWhole(t *testing.T) {
	g := newGenerator()
	g.load(0, loader{1, 2, 16, 50 * ms}, g.shuffle(g.files("labels", "txt", 3000, 0, fixed(200))))
	if r := run(t, &g.Trace, Setting{Cache: 100, Link: 1000, RTT: 60 * ms, MaxSeed: 1}, Learned); r.HitRatio < 0.97 {
		t.Errorf("hit ratio %.2f: %+v", r.HitRatio, r.Jobs)
	}
}

// Without the gate's learning, these runs have an AU of 0.61 and 0.60.
func TestTheGateSpeedsUpReadsOfColumns(t *testing.T) {
	for _, seed := range []uint64{1, 2} {
		trace, err := Generate("parquet", seed, 1)
		if err != nil {
			t.Fatal(err)
		}
		if r := run(t, trace, central, Learned); r.AU < 0.625 {
			t.Errorf("seed %d: AU %.3f, want at least 0.625", seed, r.AU)
		}
	}
}
