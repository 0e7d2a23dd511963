package planner

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/internal/randperm"
	"github.com/spokefs/spokefs/internal/testenv"
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/prefetch/internal/detect"
	"github.com/spokefs/spokefs/prefetch/internal/walk"
)

const page = 4 << 10

// archive is samples of equal length in a few large files, read through a kernel.
type archive struct {
	*world
	samples, shards int
	length          int64
	kernelPage      int64
	request         int64 // the most that the kernel reads at once
	around          int64 // what it reads before and after
	missing         int64 // what a miss fetches beyond its length
	overtaking      bool  // the fourth request of every second sample arrives before the third
	cached          map[pageAt]int
	fetched         int64
}

func newArchive(samples, shards int, length int64, cache float64) *archive {
	a := &archive{samples: samples, shards: shards, length: length, kernelPage: page, request: 128 << 10, cached: map[pageAt]int{}}
	a.world = newWorld(0, int64(cache*float64(samples)*float64(length)))
	a.Planner.effects = a
	return a
}

func (a *archive) size() int64 { return 1000 + int64(a.samples/a.shards)*a.length }

func (a *archive) record(sample int32) record {
	return record{Ino: firstIno + fabric.Ino(int(sample)%a.shards), Off: 1000 + int64(int(sample)/a.shards)*a.length, Len: a.length}
}

func (a *archive) Fetch(b *Batch) {
	res := Result{}
	for _, r := range b.Ranges {
		a.Retain(r, Hold)
		a.fetched += r.Len
		res.Bytes = append(res.Bytes, r.Len)
	}
	a.pending = append(a.pending, func() { a.Done(a.now, b, res) })
}

// Retain counts the holds of each page. What is returned to the cache's own policy stays only if all files fit.
func (a *archive) Retain(r Range, how Retention) {
	change := [...]int{Hold: 1, Unhold: -1, Release: -1}[how]
	if change < 0 && a.room > a.size()*int64(a.shards) {
		return
	}
	for at := r.Off / page; at <= (r.Off+r.Len-1)/page; at++ {
		a.cached[pageAt{r.Ino, at}] += change
	}
}

func (a *archive) Survey(c detect.Candidate) {
	var files []walk.Entry
	for i := range a.shards {
		files = append(files, walk.Entry{Name: fmt.Sprint(i), Ino: firstIno + fabric.Ino(i), Size: a.size()})
	}
	a.pending = append(a.pending, func() { a.Surveyed(a.now, c, flatInventory(files)) })
}

func (a *archive) plan(job string, samples []int32) prefetch.Plan {
	plan := prefetch.Plan{Job: job}
	for _, sample := range samples {
		r := a.record(sample)
		plan.Files = append(plan.Files, prefetch.PlanFile{Ino: r.Ino, Parent: setDir, Size: a.size(), Off: r.Off, Len: r.Len})
	}
	return plan
}

// inPages returns what the kernel reads for a range of a file.
func (a *archive) inPages(off, end int64) (from, to int64) {
	mask := a.kernelPage - 1
	return max(0, off) &^ mask, min(a.size(), (end+mask)&^mask)
}

// read reads samples, and returns the share that was held.
func (a *archive) read(openings []opening) float64 {
	hits := 0
	for _, o := range openings {
		r, hit := a.record(o.file), prefetch.Resident
		from, to := a.inPages(r.Off, r.End())
		for at := from / page; at <= (to-1)/page; at++ {
			if a.cached[pageAt{r.Ino, at}] == 0 {
				hit = prefetch.Miss
			}
		}
		if hit == prefetch.Resident {
			hits++
		}
		a.now = a.now.Add(8 * time.Millisecond)
		first, end := a.inPages(r.Off-a.around, r.End()+a.around)
		var offsets []int64
		for off := first; off < end; off += a.request {
			offsets = append(offsets, off)
		}
		if a.overtaking && o.file%2 == 0 {
			slices.Reverse(offsets[2:4])
		}
		for _, off := range offsets {
			read := prefetch.Access{At: a.now, Op: prefetch.Read, Process: o.process, Ino: r.Ino, Parent: setDir,
				Off: off, Len: min(a.request, end-off), Size: a.size(), Hit: hit}
			read.Missing = read.Len + a.missing
			if a.Observe(&read); hit == prefetch.Miss {
				read.Op, read.Waited = prefetch.Wait, 60*time.Millisecond
				a.Observe(&read)
			}
		}
		a.settleDown()
	}
	return float64(hits) / float64(len(openings))
}

func (a *archive) job() prefetch.Job {
	return slices.MaxFunc(a.Report(a.now).Jobs, func(x, y prefetch.Job) int { return int(x.Opens - y.Opens) })
}

func TestPlansOfRanges(t *testing.T) {
	testenv.Long(t)
	const n = 1200
	for name, c := range map[string]struct {
		loader
		shards                  int
		length, request, around int64
	}{
		"pread":              {loader{1, 4, 16}, 1, 110_000, 128 << 10, 0},
		"one page at a time": {loader{2, 2, 8}, 3, 20_000, page, 0},
		"read around faults": {loader{1, 4, 16}, 1, 32_768, 128 << 10, 40 << 10},
		"large samples":      {loader{1, 2, 2}, 2, 1_300_000, 512 << 10, 0},
	} {
		a := newArchive(n, c.shards, c.length, 0.3)
		a.request, a.around = c.request, c.around
		for epoch := range uint32(2) {
			samples := randperm.Perm(1<<31+epoch, n)
			for rank := range c.ranks {
				if err := a.Submit(a.now, a.plan(fmt.Sprint("rank", rank), randperm.Shard(samples, c.ranks, rank))); err != nil {
					t.Fatal(err)
				}
			}
			a.settleDown()
			if ratio := a.read(c.openings(samples, 1)); ratio < 0.9 || ratio < 0.95 && c.around == 0 {
				t.Errorf("%s, epoch %d: hit ratio %.3f", name, epoch+1, ratio)
			}
		}
		if used := 2 * n * (c.length + 2*page); a.fetched > used*11/10 {
			t.Errorf("%s: fetched %d bytes for %d", name, a.fetched, used)
		}
	}
}

// The kernel answers a third of the reads. A long plan tolerates far more disorder than this cache has room for.
func TestRecordsThatAreNeverSeenDoNotFillTheCache(t *testing.T) {
	const n = 40_000
	a, random := newArchive(n, 1, 4*page, 0.04), rand.New(rand.NewPCG(1, 2))
	samples := randperm.Perm(1<<31, n)
	if err := a.Submit(a.now, a.plan("job", samples)); err != nil {
		t.Fatal(err)
	}
	a.settleDown()
	seen := slices.DeleteFunc(loader{1, 2, 16}.openings(samples[:4000], 1), func(opening) bool { return random.IntN(3) == 0 })
	if ratio := a.read(seen); ratio < 0.99 || a.fetched > 4500*5*page {
		t.Errorf("hit ratio %.3f, with %d bytes fetched", ratio, a.fetched)
	}
}

func TestRecordsAreLearnedFromTheFirstEpoch(t *testing.T) {
	const n = 2000
	for name, c := range map[string]struct {
		shards  int
		repeats bool
		want    float64
		pattern string
		around  int64
	}{
		"shuffled once":       {1, true, 0.93, "repeated order", 0},
		"read around faults":  {1, true, 0.8, "repeated order", 128 << 10},
		"shuffled shards":     {4, true, 0.93, "repeated order", 0},
		"shuffled each epoch": {1, false, 0.4, "epochs in unknown order", 0},
	} {
		a := newArchive(n, c.shards, 110_000, 0.3)
		a.around = c.around
		for epoch, seed := 0, uint32(1<<31); epoch < 3; epoch++ {
			ratio := a.read(loader{1, 4, 16}.openings(randperm.Perm(seed, n), uint32(1+10*epoch)))
			if job := a.job(); epoch > 0 && (ratio < c.want || !strings.Contains(job.Pattern, c.pattern)) {
				t.Errorf("%s, epoch %d: hit ratio %.3f with %q", name, epoch+1, ratio, job.Pattern)
			}
			if !c.repeats {
				seed++
			}
		}
		if used := 3 * n * (110_000 + 2*c.around); a.fetched > used {
			t.Errorf("%s: fetched %d bytes ahead for %d", name, a.fetched, used)
		}
	}
}

func TestIndexPagesDoNotEndTheEpochsOfRecords(t *testing.T) {
	const n = 2000
	a := newArchive(n, 1, 110_000, 0.3)
	for epoch := range uint32(3) {
		samples := randperm.Perm(1<<31+epoch, n)
		for i := 0; i < n; i += 10 { // the first 20 stand for the index
			samples = slices.Insert(samples, i, int32(i/10%20))
		}
		if ratio := a.read(loader{1, 4, 16}.openings(samples, 1+10*epoch)); epoch > 0 && ratio < 0.35 {
			t.Errorf("epoch %d: hit ratio %.3f with %q", epoch+1, ratio, a.job().Pattern)
		}
	}
}

func TestFileThatFitsIsFilled(t *testing.T) {
	const n = 2000
	a := newArchive(n, 1, 110_000, 1.5)
	openings := loader{1, 4, 16}.openings(randperm.Perm(1<<31, n), 1)
	if a.read(openings[:100]); a.fetched > 8<<20 {
		t.Errorf("a hundred reads fetched %d bytes", a.fetched)
	}
	if ratio := a.read(openings[100:]); ratio < 0.93 || a.fetched > a.size()*11/10 {
		t.Errorf("hit ratio %.3f, and %d bytes fetched of %d", ratio, a.fetched, a.size())
	}
}

func TestRandomOffsetsFetchNothingAhead(t *testing.T) {
	const n = 100_000
	a, random := newArchive(n, 1, 2048, 0.3), rand.New(rand.NewPCG(1, 2))
	a.request, a.around = 64<<10, 64<<10
	var openings []opening
	for range 3000 {
		openings = append(openings, opening{1, random.Int32N(n)})
	}
	a.read(openings[:100])
	a.fetched = 0
	a.read(openings[100:])
	job := a.job()
	advised := strings.Contains(fmt.Sprint(job.Advice), "spokefs.submit")
	if a.fetched > job.Read/20 || !strings.Contains(job.Pattern, "random reads") || !advised {
		t.Errorf("%d bytes fetched ahead for %+v", a.fetched, job)
	}
}

// Whatever is read and planned in large files, the planner does not panic, and in the end has given back all that it held.
func TestHoldsOfRecordsBalance(t *testing.T) {
	testenv.Long(t)
	for seed := range uint64(24) {
		random := rand.New(rand.NewPCG(seed, 0))
		n := 600 * (1 + random.IntN(2))
		a := newArchive(n, 1+random.IntN(3), 90_000+random.Int64N(1<<(10+random.IntN(11))), 0.3)
		a.around = random.Int64N(2) << 16
		for range 5 {
			samples := randperm.Perm(random.Uint32N(3), n)[:[]int{8, 40, n / 2, n, n}[random.IntN(5)]]
			if random.IntN(4) == 0 {
				if err := a.Submit(a.now, a.plan(fmt.Sprint(random.IntN(2)), samples)); err != nil {
					t.Fatal(err)
				}
			}
			for range 1 + 64/len(samples) {
				a.read(loader{1, 1 + random.IntN(4), 4}.openings(samples, 1))
			}
			a.Report(a.now)
			a.Explain(firstIno)
			reload(t, a.State())
		}
		for round := 0; round < 100 && a.Busy(); round++ {
			a.now = a.now.Add(2 * setIdle)
			a.settleDown()
		}
		for at, holds := range a.cached {
			if holds != 0 {
				t.Fatalf("seed %d: %v is held %d times", seed, at, holds)
			}
		}
	}
}

// pageAt names a page of a file.
type pageAt struct {
	ino  fabric.Ino
	page int64
}
