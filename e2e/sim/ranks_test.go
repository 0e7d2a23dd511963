package sim

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/fsutil"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/internal/testenv"
)

// layout is how a job with a rank on each of two nodes arranges its checkpoints. In its paths, ID stands for the save and R for the rank.
type layout struct {
	name  string
	shard string
	// maker says who makes a shard's directory: "" for its rank, "rank 0" before each save, or "long before" the first.
	maker string
	// marker is created, or gets the ID if its name has none. With temporary, rank 0 renames the directory ID.tmp to it.
	marker    string
	temporary bool
	// old is what is removed of the save before: by each rank if it has an R, and otherwise by rank 0.
	old string
}

var layouts = []layout{
	{name: "one directory", shard: "ID.R", marker: "ID.done", old: "ID.*"},
	{name: "a directory for each save", shard: "ID/R", maker: "rank 0", marker: "ID/done", old: "ID"},
	{name: "ranks make their directories", shard: "ID/R/shard", marker: "ID/done", old: "ID"},
	{name: "rank 0 makes all directories", shard: "ID/R/shard", maker: "rank 0", marker: "ID/done", old: "ID"},
	{name: "old directories", shard: "ID/R/shard", maker: "long before", marker: "ID/done", old: "ID"},
	{name: "lasting directories", shard: "R/ID", maker: "long before", marker: "latest", old: "R/ID"},
	{name: "no marker", shard: "R/ID", maker: "long before", old: "R/ID"},
	{name: "saves below ranks", shard: "R/ID/shard", old: "R/ID"},
	{name: "a renamed directory", shard: "ID/state/R/d/shard", marker: "ID", temporary: true, old: "ID"},
}

const savesOfRanks = 5

// The first seeds run each layout with ranks that write at once, and with rank 1 ahead.
func TestFirstRanks(t *testing.T) { runRankSeeds(t, 0, uint64(2*len(layouts))) }

// In seed 35, the old shards lie too deep to be near the lost one.
func TestRanksThatOnceFailed(t *testing.T) { runRankSeeds(t, 35, 1) }

// TestRanks takes the variables of TestSim.
func TestRanks(t *testing.T) {
	testenv.Long(t)
	first, count := chosenSeeds(360)
	runRankSeeds(t, first, count)
}

// In each seed the job saves without fsync, and loses rank 1's node in its last save.
func runRankSeeds(t *testing.T, first, count uint64) {
	eachSeed(t, first, count, func(t *testing.T, seed uint64) {
		withRanks(t, seed, func(rs *ranks) {
			for range savesOfRanks - 1 {
				rs.save(func() {})
				pause(rs.ctx, []time.Duration{1, time.Second, 7 * time.Second, 70 * time.Second}[rs.rng.IntN(4)])
			}
			for r, j := range rs.jobs {
				if !j.ok(nil) {
					t.Fatalf("rank %d has lost nothing, and got %v", r, context.Cause(j.ctx))
				}
			}
			rs.save(rs.loseRank1)
			rs.flush(0)
		})
	})
}

// ranks is a job on both nodes of a training. Each state that the hub commits must have a whole checkpoint.
type ranks struct {
	*training
	layout layout
	jobs   [2]*job
	order  []int // in which the ranks write, or nil if they write at once
	files  int   // that each rank writes before its shard
	lost   bool  // guarded by the hub's state
}

func withRanks(t *testing.T, seed uint64, test func(*ranks)) {
	withTraining(t, 2*seed, func(tr *training) {
		rs := &ranks{training: tr, layout: layouts[seed%uint64(len(layouts))]}
		rs.order = [][]int{nil, {1, 0}, nil, {0, 1}}[seed/uint64(len(layouts))%4]
		rs.files = []int{0, 0, 12}[tr.rng.IntN(3)]
		tr.nodes[1].link.rate = 128 << 10
		tr.sync, tr.commit = false, fabric.CommitSync
		rs.jobs = [2]*job{tr.jobAt(0, 0), tr.jobAt(1, 0)}
		if commit := []fabric.Commit{fabric.CommitReply, fabric.CommitHub}; tr.rng.IntN(4) == 0 { // as over NFS, or S3
			j := rs.jobs[0]
			j.commit, j.sync = commit[tr.rng.IntN(2)], true
			j.fs = tr.nodes[0].running(tr.ctx).portal.As(fabric.Cred{Commit: j.commit})
			j.start(tr.ctx)
		}
		t.Logf("%s: order %v, %d more files, commit %d", rs.layout.name, rs.order, rs.files, rs.jobs[0].commit)
		rs.mkdirAll(0, ".")
		if rs.layout.maker == "long before" {
			for step := range savesOfRanks {
				rs.mkdirsOfSave(step + 1)
			}
			pause(tr.ctx, time.Minute)
		}
		test(rs)
	})
}

func expand(pattern string, step, rank int) string {
	return strings.NewReplacer("ID", fmt.Sprintf("%04d", step), "R", fmt.Sprint("rank", rank)).Replace(pattern)
}

// unfinished returns the path of a shard while it is written.
func (rs *ranks) unfinished(step, rank int) string {
	if rs.layout.temporary {
		return expand(strings.Replace(rs.layout.shard, "ID", "ID.tmp", 1), step, rank)
	}
	return expand(rs.layout.shard, step, rank)
}

func (rs *ranks) mkdirAll(rank int, dir string) {
	j := rs.jobs[rank]
	j.ok(fsutil.MkdirAll(j.ctx, j.fs, path.Join("run", dir)))
}

func (rs *ranks) mkdirsOfSave(step int) {
	for rank := range rs.jobs {
		rs.mkdirAll(0, path.Dir(rs.unfinished(step, rank)))
	}
}

// each runs something at both ranks, and is a barrier.
func (rs *ranks) each(run func(rank int, j *job)) {
	var all sync.WaitGroup
	for _, rank := range rs.order {
		run(rank, rs.jobs[rank])
	}
	if rs.order == nil {
		for rank, j := range rs.jobs {
			all.Go(func() { run(rank, j) })
		}
	}
	all.Wait()
}

// save calls closed when both ranks have closed their shards.
func (rs *ranks) save(closed func()) {
	rs.steps++
	l, step, first := rs.layout, rs.steps, rs.jobs[0]
	if l.maker == "rank 0" {
		rs.mkdirsOfSave(step)
	}
	rs.each(func(rank int, j *job) {
		shard := rs.unfinished(step, rank)
		rs.mkdirAll(rank, path.Dir(shard))
		for i := range rs.files {
			j.put(fmt.Sprint(shard, ".part", i), []byte("part"))
		}
		j.write(shard)
	})
	closed()
	switch marker := expand(l.marker, step, 0); {
	case l.temporary:
		first.rename(marker+".tmp", marker)
	case marker == l.marker && marker != "":
		first.put(marker, []byte(expand("ID", step, 0)))
	case marker != "":
		first.put(marker, nil)
	}
	if step == 1 {
		rs.flush(0)
		rs.flush(1)
		rs.withState(0, func(s *replica) { s.committed = rs.check })
		return
	}
	rs.each(func(rank int, j *job) {
		old := expand(l.old, step-1, rank)
		switch {
		case rank > 0 && !strings.Contains(l.old, "R"):
		case strings.Contains(old, "*"):
			j.removeAllBut(old, "none")
		default:
			j.remove(old)
		}
	})
}

// loseRank1 lets rank 0 go on, unless it is a job that spokefs cannot stop.
func (rs *ranks) loseRank1() {
	rs.withState(0, func(*replica) { rs.lost = true })
	rs.nodes[1].link.cut(true, true)
	rs.nodes[1].crash(rs.rng, false)
	rs.jobs[1].stop(errKilled)
	if rs.jobs[0].commit != fabric.CommitSync {
		rs.jobs[0].stop(errKilled)
	}
}

func (rs *ranks) check(state *kv.Mem) {
	r := rs.runIn(state, fabric.RootIno)
	var whole, marked []int
	for step := 1; step <= savesOfRanks; step++ {
		if r.whole(expand(rs.layout.shard, step, 0), expand(rs.layout.shard, step, 1)) || r.whole(rs.unfinished(step, 0), rs.unfinished(step, 1)) {
			whole = append(whole, step)
		}
		name := expand(rs.layout.marker, step, 0)
		marker := r.inode(name)
		if name != "" && marker.Ino != 0 && (name != rs.layout.marker || string(marker.Content.Inline) == expand("ID", step, 0)) {
			marked = append(marked, step)
		}
	}
	isMarkedEarly := !rs.lost && len(marked) > 0 && !slices.Contains(whole, slices.Max(marked))
	if !rs.t.Failed() && (len(whole) == 0 || isMarkedEarly) {
		rs.t.Errorf("at %v, the hub has the whole saves %v, and the markers of %v", time.Since(rs.start), whole, marked)
	}
}

// The rank that closes its shard first is lost before any other node has touched the save.
func TestALostRankKeepsOnlyItsOwnJobFromRemoving(t *testing.T) {
	withRanks(t, 6, func(rs *ranks) {
		rs.size = 500 << 10
		rs.jobs = [2]*job{rs.jobAt(0, 0), rs.jobAt(1, 0)}
		first, second, stranger := rs.jobs[0], rs.jobs[1], rs.jobAt(0, 7)
		rs.mkdirAll(0, "far/from/here")
		for _, name := range []string{"far/from/here/old", "rank0/1", "rank0/2", "rank0/3"} {
			first.put(name, nil)
		}
		dir, _, _ := first.find("rank0/any")
		_, err := first.fs.SetAttr(first.ctx, dir, fabric.SetAttr{Set: fabric.SetMode, Mode: 0o777})
		first.ok(err)
		stranger.put("rank0/other", nil)
		pause(rs.ctx, time.Minute)
		second.write("rank1/new")
		rs.nodes[1].link.cut(true, true)

		rs.within(time.Second, stranger, func() { stranger.remove("rank0/other") })
		rs.within(time.Second, first, func() { first.remove("far/from/here/old") })
		rs.within(3*time.Second, first, func() { first.put("rank0/new", nil) })
		if err := fsutil.RemoveAll(first.ctx, first.fs, "run/rank0/1"); code(err) != fabric.Fenced {
			t.Errorf("the removal of the old shard: %v", err)
		}
		rs.stoppedAre(first)
		successor := rs.jobAt(0, 0)
		rs.within(2*time.Second, successor, func() {
			successor.put("rank0/newer", nil)
			successor.remove("rank0/2")
		})
		rs.nodes[1].link.cut(false, false)
		pause(rs.ctx, 30*time.Second)
		rs.within(time.Second, first, func() { first.remove("rank0/3") })
		rs.stoppedAre()
	})
}

func TestALostRankKeepsItsJobFromReplacingShards(t *testing.T) {
	withRanks(t, 0, func(rs *ranks) {
		rs.size = 500 << 10
		first, second := rs.jobAt(0, 0), rs.jobAt(1, 0)
		first.write("shard0", "shard1", "shard0.tmp")
		rs.flush(0)
		pause(rs.ctx, time.Minute)
		second.write("shard1.tmp")
		rs.nodes[1].link.cut(true, true)
		for _, name := range []string{"shard0", "shard1"} {
			if first.succeeds(func(j *job) { j.rename(name+".tmp", name) }) {
				t.Errorf("%s is replaced, although the other rank's new shard is lost", name)
			}
		}
		rs.nodes[1].link.cut(false, false)
	})
}

// The directories' names differ in more than numbers.
func TestUnrelatedJobsOfOneUserDoNotMeet(t *testing.T) {
	withRanks(t, 0, func(rs *ranks) {
		rs.size = 500 << 10
		trainer, other := rs.jobAt(0, 0), rs.jobAt(1, 0)
		rs.mkdirAll(0, "bert/step1")
		rs.mkdirAll(1, "gpt/step1")
		for i := range 40 {
			trainer.put(fmt.Sprint("bert/step1/", i), nil)
		}
		rs.flush(0)
		pause(rs.ctx, time.Minute)
		other.write("gpt/a", "gpt/step1/b")
		rs.nodes[1].link.cut(true, true)
		rs.within(2*time.Second, trainer, func() {
			trainer.put("bert/state", nil)
			trainer.remove("bert/step1")
			trainer.remove("bert/state")
		})
		rs.nodes[1].link.cut(false, false)
	})
}

func TestANewLeaderOrdersARemovalAfterAnotherNodesShard(t *testing.T) {
	withRanks(t, 6, func(rs *ranks) {
		first, second := rs.jobAt(0, 0), rs.jobAt(1, 0)
		first.put("rank0/old", nil)
		pause(rs.ctx, time.Minute)
		second.size = 900 << 10
		second.write("rank1/new")
		rs.hubs.group.Elect(1)
		first.remove("rank0/old")
		if got := rs.sizeAtHub(second, "rank1/new"); got != 900<<10 || !first.ok(nil) {
			t.Errorf("the hub has %d bytes of the shard after the removal: %v", got, context.Cause(first.ctx))
		}
	})
}

// A job's time in the simulation is that of its round trips. The limits are what it takes if no node follows another's files.
func TestWorkAloneWaitsForNoOtherNode(t *testing.T) {
	work := func(j *job) {
		for i := range 40 {
			j.put(fmt.Sprint("mine/", i), make([]byte, 1000))
			j.put("mine/tmp", []byte("state"))
			j.rename("mine/tmp", "mine/state")
		}
		for range 5 {
			j.put("mine/status", []byte("text"))
		}
		for i := range 40 {
			j.remove(fmt.Sprint("mine/", i))
		}
	}
	for name, c := range map[string]struct {
		roundTrips time.Duration
		before     func(tr *training, j, other *job)
	}{
		"its own directory":   {7, func(_ *training, j, _ *job) { j.mkdir("mine") }},
		"another's directory": {18, func(_ *training, _, other *job) { other.mkdir("mine") }},
		"beside another's files": {21, func(tr *training, _, other *job) {
			other.mkdir("mine")
			other.write("mine/a", "b")
			pause(tr.ctx, time.Minute)
		}},
		"beside another user": {7, func(tr *training, j, _ *job) {
			j.mkdir("mine")
			stranger := tr.jobAt(1, 7)
			stranger.mkdir("theirs")
			tr.bg.Go(func() {
				for i := 0; pause(stranger.ctx, 50*time.Millisecond); i++ {
					stranger.put(fmt.Sprint("theirs/", i), []byte("text"))
				}
			})
		}},
	} {
		t.Run(name, func(t *testing.T) {
			steady := func(w *world) { w.faults.near, w.faults.far = calmRTT/2, calmRTT/2 }
			best := time.Hour
			for range 3 { // a publish and a batch that are due at the same instant can go in either order, which may cost a round trip
				withTrainingAnd(t, defaultPortal, steady, func(tr *training) {
					tr.size, tr.sync = 1000, false
					j := tr.jobAt(0, 0)
					_, _, err := j.fs.Make(j.ctx, fabric.RootIno, "run", fabric.NodeSpec{Type: fabric.TypeDir, Mode: 0o777})
					tr.must(err)
					c.before(tr, j, tr.jobAt(1, 0))
					j.thinks = time.Microsecond
					began := time.Now()
					tr.within(time.Minute, j, func() { work(j) })
					best = min(best, time.Since(began))
				})
			}
			if best > c.roundTrips*calmRTT {
				t.Errorf("took %v, want at most %d round trips", best, c.roundTrips)
			}
		})
	}
}

func TestBulkLoadsSideBySideDoNotWaitForEachFile(t *testing.T) {
	withJob(t, defaultPortal, 1000, func(tr *training, j *job) {
		var loads sync.WaitGroup
		for site, j := range []*job{j, tr.jobAt(1, 0)} {
			j.mkdir(fmt.Sprint(site))
			loads.Go(func() {
				tr.within(6*time.Second, j, func() {
					for i := range 500 {
						j.put(fmt.Sprint(site, "/", i), []byte("text"))
						pause(j.ctx, time.Millisecond)
					}
				})
			})
		}
		loads.Wait()
	})
}
