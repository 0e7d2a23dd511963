package planner

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spokefs/spokefs/internal/randperm"
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/prefetch/internal/detect"
	"github.com/spokefs/spokefs/prefetch/internal/extent"
	"github.com/spokefs/spokefs/prefetch/internal/jumps"
	"github.com/spokefs/spokefs/prefetch/streaming"
)

func TestShardsAreNotAdvisedToWrapASampler(t *testing.T) {
	for kind, want := range map[prefetch.Kind]string{
		prefetch.Tar: "next files are not known", tfRecord: "next files are not known", prefetch.Image: "spokefs run",
	} {
		w := newWorld(0, 1<<30)
		s := w.catalog.newSet(detect.Candidate{Root: setDir, Kind: kind}, 1)
		w.catalog.addFile(s, firstIno, 7<<20, kind)
		if got := fmt.Sprint(w.advisor.advice(s, &prefetch.Job{Read: 100, WaitedBytes: 50, Waited: time.Minute})); !strings.Contains(got, want) {
			t.Errorf("kind %d: the advice %s lacks %q", kind, got, want)
		}
	}
}

// Orbax asks for all arrays at once. Those of one size also look like stripes.
func TestAFewLongJumpsAreAdvisedToWarm(t *testing.T) {
	w := newWorld(0, 1<<30)
	s := w.catalog.newSet(detect.Candidate{Root: setDir}, 1)
	w.catalog.addFile(s, firstIno, 200<<20, prefetch.NoSuffix)
	s.scatter, s.stridedFor = &scatter{Tracker: jumps.New()}, 1
	for i := range int64(jumps.JudgeEvery) {
		r := &jumps.Run{Ino: firstIno, Off: (190 - 4*i) << 20, Len: 1 << 20}
		s.scatter.Note(r, true, &prefetch.Access{Size: 200 << 20, Hit: prefetch.Miss})
	}
	s.scatter.Judge(w.page, false)
	w.retainer.divideSpace()
	job := &prefetch.Job{Read: 100, WaitedBytes: 97, Waited: time.Minute}
	if got := fmt.Sprint(w.advisor.advice(s, job)); !strings.Contains(got, "spokefs warm") {
		t.Errorf("the advice is %s", got)
	}
}

func TestShardsThatKeepUpGetNoAdvice(t *testing.T) {
	for pause, advised := range map[time.Duration]bool{200 * time.Millisecond: false, 10 * time.Millisecond: true} {
		w := newWorld(0, 1<<30)
		s := w.catalog.newSet(detect.Candidate{Root: setDir, Kind: prefetch.Tar}, 1)
		w.catalog.addFile(s, firstIno, 7<<20, prefetch.Tar)
		s.thinkTime.add(pause, 1<<20, 7<<20)
		if got := w.advisor.advice(s, &prefetch.Job{Read: 200 << 20, WaitedBytes: 70 << 20, Waited: 16 * time.Second}); len(got) > 0 != advised {
			t.Errorf("with a pause of %v for each MiB, the advice is %q", pause, got)
		}
	}
}

func TestWhatAPlanLeavesOutGetsNoAdvice(t *testing.T) {
	a := newArchive(100, 1, 110_000, 0.3)
	if err := a.Submit(a.now, a.plan("job", randperm.Identity(100))); err != nil {
		t.Fatal(err)
	}
	for _, planned := range []bool{true, false} {
		column := record{Ino: firstIno, Off: 0, Len: page}
		if !planned {
			column.Ino++
		}
		s := a.catalog.newRecordSet(setDir, 1, false)
		a.catalog.addRecord(s, column)
		s.records.learned = true
		if got := a.advisor.advice(s, &prefetch.Job{Read: 100, WaitedBytes: 50, Waited: time.Minute}); len(got) == 0 != planned {
			t.Errorf("the file has a plan: %v; the advice is %q", planned, got)
		}
	}
}

func TestALinkIsNotCalledSlowAfterOneBurst(t *testing.T) {
	w := newWorld(0, 1<<30)
	s := w.catalog.newSet(detect.Candidate{Root: setDir}, 1)
	job := &prefetch.Job{Read: 100, WaitedBytes: 50, Waited: time.Minute, Bytes: 1 << 40, CacheNeeded: 1 << 39}
	var blamed []bool
	for range 10 {
		flight := w.dispatcher.link.Sent(w.now, 3<<20, false)
		w.now = w.now.Add(200 * time.Millisecond)
		w.dispatcher.link.Done(w.now, flight, 3<<20, 0, 0)
		blamed = append(blamed, strings.Contains(fmt.Sprint(w.advisor.advice(s, job)), "too slow"))
	}
	if blamed[0] || !blamed[9] {
		t.Errorf("the link is blamed after each burst: %v", blamed)
	}
}

func TestAJobIsToldWhyItHasNoPlan(t *testing.T) {
	const n = 1000
	for reason, want := range map[string]string{
		"": "do not follow", "iterable": "no sampler", "samples": "not be located", "order": "meanwhile", "failed": "see its log",
	} {
		w := newWorld(n, n*fileSize/10)
		w.submitShuffle(t, "job", 1)
		if reason != "" {
			elsewhere := prefetch.Plan{Job: "other", Root: setDir + 1, Unplanned: "order"}
			if err := cmp.Or(w.Submit(w.now, prefetch.Plan{Job: "job", Root: setDir, Unplanned: reason}), w.Submit(w.now, elsewhere)); err != nil {
				t.Fatal(err)
			}
		}
		before := w.run(loader{1, 1, 1}.openings(randperm.Perm(1<<30, n), 1))
		if got := fmt.Sprint(w.Report(w.now).Jobs[0].Advice); !strings.Contains(got, want) || strings.Contains(got, "spokefs run") {
			t.Errorf("%q: the advice is %s", reason, got)
		}
		// Each remedy ends in a right plan.
		if after := w.run(loader{1, 1, 1}.openings(w.submitShuffle(t, "mended", 2), 2)); before > 0.5 || after < 0.9 {
			t.Errorf("%q: the hit ratio goes from %.2f to %.2f", reason, before, after)
		}
	}
	if err := newWorld(0, 0).Submit(0, prefetch.Plan{Unplanned: "tired"}); !strings.Contains(fmt.Sprint(err), "must be one of") {
		t.Errorf("an unknown reason: %v", err)
	}
}

func TestAJobIsToldThatItsPlansComeLate(t *testing.T) {
	const n, part = 2000, 500
	run := func(late int) (hits float64, advice string) {
		w := newWorld(n, n*fileSize/10)
		for files := range slices.Chunk(randperm.Perm(1<<30, n), part) {
			if late > 0 {
				w.run(loader{1, 1, 1}.openings(files[:late], 1))
			}
			err := w.Submit(w.now, planOf("job", setDir, files))
			if late > 0 {
				err = cmp.Or(err, w.Submit(w.now, prefetch.Plan{Job: "job", Root: setDir, Unplanned: latePlans}))
			}
			if err != nil {
				t.Fatal(err)
			}
			if rest := w.run(loader{1, 1, 1}.openings(files[late:], 1)); rest < 0.85 {
				t.Errorf("the rest of a plan that is %d files late has a hit ratio of %.2f", late, rest)
			}
		}
		job := w.Report(w.now).Jobs[0]
		return float64(job.Hits) / float64(job.Opens), fmt.Sprint(job.Advice)
	}
	if hits, advice := run(200); hits > 0.8 || !strings.Contains(advice, "come late") {
		t.Errorf("with late plans: hit ratio %.2f, advice %s", hits, advice)
	}
	if hits, advice := run(0); hits < 0.95 || advice != "[]" {
		t.Errorf("with timely plans: hit ratio %.2f, advice %s", hits, advice)
	}
}

func TestReadsBeforeAPlanOfRangesDoNotCountAgainstIt(t *testing.T) {
	const n, late = 1000, 850
	a, samples := newArchive(n, 1, 30_000, 0.3), randperm.Perm(1<<30, n)
	a.read(loader{1, 1, 1}.openings(samples[:late], 1))
	if err := a.Submit(a.now, a.plan("job", samples)); err != nil {
		t.Fatal(err)
	}
	hits := a.read(loader{1, 1, 1}.openings(samples[late:], 1))
	if advice := fmt.Sprint(a.job().Advice); hits < 0.8 || strings.Contains(advice, "do not follow") {
		t.Errorf("hit ratio %.2f, advice %s", hits, advice)
	}
}

func TestAJobThatFitsIsAlsoToldWhyItHasNoPlan(t *testing.T) {
	const n = 200
	w := newWorld(n, 2*n*fileSize)
	if err := w.Submit(w.now, prefetch.Plan{Job: "job", Root: setDir, Unplanned: "failed"}); err != nil {
		t.Fatal(err)
	}
	w.run(loader{1, 1, 1}.openings(randperm.Perm(1<<30, n), 1))
	if got := fmt.Sprint(w.Report(w.now).Jobs[0].Advice); !strings.Contains(got, "see its log") || !strings.Contains(got, "spokefs warm") {
		t.Errorf("the advice is %s", got)
	}
}

// Each sample has a second file, which is in the plan only once its choice is seeded.
func TestAJobIsToldThatItsPlanLeavesFilesOut(t *testing.T) {
	const n = 1000
	files := randperm.Perm(1<<30, n)
	run := func(planned []int32) (hits float64, advice string) {
		w := newWorld(n, n*fileSize/10)
		if err := w.Submit(w.now, planOf("job", setDir, planned)); err != nil {
			t.Fatal(err)
		}
		hits = w.run(loader{1, 1, 1}.openings(files, 1))
		return hits, fmt.Sprint(w.Report(w.now).Jobs[0].Advice)
	}
	if hits, advice := run(randperm.Shard(files, 2, 0)); hits > 0.8 || !strings.Contains(advice, "seed that choice") {
		t.Errorf("with half a plan: hit ratio %.2f, advice %s", hits, advice)
	}
	if hits, advice := run(files); hits < 0.95 || advice != "[]" {
		t.Errorf("with a whole plan: hit ratio %.2f, advice %s", hits, advice)
	}
}

func TestTheAdviceForSmallSamplesHelps(t *testing.T) {
	draw := func(length int64, cache float64) prefetch.Job {
		a := newArchive(int(32<<20/length), 1, length, cache)
		a.missing = extent.ChunkSlack
		a.read(loader{1, 1, 1}.openings(randperm.Perm(1<<30, a.samples), 1)[:a.samples/2])
		return a.job()
	}
	small, cached, larger := draw(2*page, 0.3), draw(2*page, 35.0/32), draw(32*page, 0.3)
	if advice := fmt.Sprint(small.Advice); !strings.Contains(advice, "A cache of 35 MiB") || !strings.Contains(advice, "larger pieces") {
		t.Errorf("the advice is %s", advice)
	}
	if cached.Waited > small.Waited/2 || larger.Fetched > small.Fetched/2 {
		t.Errorf("before: %+v\nwith that cache: %+v\nwith larger pieces: %+v", small, cached, larger)
	}
}

func TestAWaitInTheOpenCounts(t *testing.T) {
	w := newWorld(0, 1<<30)
	for _, a := range []prefetch.Access{{Op: prefetch.Open}, {Op: prefetch.Wait, Hit: prefetch.Miss}, {Op: prefetch.Read, Len: 200}} {
		a.Ino, a.Size = firstIno, 200
		w.Observe(&a)
	}
	if job := w.Report(w.now).Jobs[0]; job.WaitedBytes != 200 {
		t.Errorf("%+v", job)
	}
}

func TestOnlyLargeCachedFilesOnAMountAreAdvisedToStream(t *testing.T) {
	for name, c := range map[string]struct {
		size, waited int64
		client       netip.Addr
		strided      bool
		want         bool
	}{
		"large and cached": {size: 64 << 20, want: true},
		"small":            {size: 1 << 20},
		"not cached":       {size: 64 << 20, waited: 1 << 30},
		"over NFS":         {size: 64 << 20, client: netip.IPv6Loopback()},
		"strided":          {size: 64 << 20, strided: true},
	} {
		w := newWorld(0, 1<<30)
		s := w.catalog.newSet(detect.Candidate{Root: setDir, Kind: prefetch.Tar}, 1)
		w.catalog.addFile(s, firstIno, c.size, prefetch.Tar)
		s.clients = []netip.Addr{c.client}
		if c.strided {
			s.stridedFor = 1
		}
		if got := w.advisor.advice(s, &prefetch.Job{Read: 2 << 30, WaitedBytes: c.waited}); slices.Contains(got, streaming.Advice) != c.want {
			t.Errorf("%s: the advice is %q", name, got)
		}
	}
}
