package sim

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/fsutil"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/internal/testenv"
)

// The first seeds run each program on both kinds of portal.
func TestFirstCheckpoints(t *testing.T) { runCheckpointSeeds(t, 0, uint64(2*len(programs))) }

// In seed 854, a returning node would add a marker while the resumed job removes that checkpoint's shards. In seeds 408 and 584,
// it would overwrite a marker with the name of a checkpoint that a restore has taken away. In seed 827, it repeats the publish
// of a checkpoint that the resumed job has removed.
func TestCheckpointsThatOnceFailed(t *testing.T) {
	for _, seed := range []uint64{408, 584, 827, 854} {
		runCheckpointSeeds(t, seed, 1)
	}
}

// A marker is empty if it was never written, or if its job was killed while it overwrote it. The next save must still order the marker.
func TestAnEmptiedMarkerFollowsItsCheckpoint(t *testing.T) {
	overwrites := uint64(slices.IndexFunc(programs, func(p program) bool { return p.name == "overwrite a marker" }))
	for i := range uint64(4) {
		neverWritten := i >= 2
		withTraining(t, 2*overwrites+i%2, func(tr *training) {
			tr.size, tr.sync, tr.commit = 100_000, false, fabric.CommitSync
			tr.saveFirst()
			j := tr.newJob()
			defer j.stop(nil)
			if neverWritten {
				j.remove("latest")
			}
			j.put("latest", nil)
			flush := func() { j.ok(tr.nodes[0].running(tr.ctx).spoke.FlushAll(j.ctx)) }
			flush()
			tr.save(j)
			if flush(); !j.ok(nil) {
				t.Error(context.Cause(j.ctx))
			}
		})
	}
}

// TestCheckpoints takes the variables of TestSim.
func TestCheckpoints(t *testing.T) {
	testenv.Long(t)
	first, count := chosenSeeds(160)
	runCheckpointSeeds(t, first, count)
}

// chosenSeeds returns the seeds that the variables of TestSim ask for.
func chosenSeeds(usual uint64) (first, count uint64) {
	if one, ok := number("SPOKEFS_SEED"); ok {
		return one, 1
	}
	first, _ = number("SPOKEFS_FIRST")
	count, ok := number("SPOKEFS_SEEDS")
	if !ok {
		count = usual
	}
	return first, count
}

// eachSeed runs a subtest for each seed, on one thread so that it can be repeated.
func eachSeed(t *testing.T, first, count uint64, test func(t *testing.T, seed uint64)) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	for seed := first; seed < first+count; seed++ {
		t.Run(fmt.Sprint("seed_", seed), func(t *testing.T) { test(t, seed) })
	}
}

func runCheckpointSeeds(t *testing.T, first, count uint64) {
	eachSeed(t, first, count, func(t *testing.T, seed uint64) {
		withTraining(t, seed, func(tr *training) {
			tr.saveFirst()
			tr.resume()
			for range 4 {
				tr.suffer()
			}
			tr.finish()
		})
	})
}

// training is a program that moves between two sites. Its invariant is checked in every state that the hub commits.
type training struct {
	*world
	program
	size   int
	sync   bool
	commit fabric.Commit
	pace   time.Duration // the longest pause between two steps

	site    int
	steps   int
	states  int    // that were checked
	killJob func() // returns when the job has ended
}

// withTraining runs a test in the world of a seed. Odd seeds have durable=spoke.
func withTraining(t *testing.T, seed uint64, test func(*training)) {
	withTrainingAnd(t, seed, func(*world) {}, test)
}

// withTrainingAnd is withTraining, and lets adjust change the world before its spokes start.
func withTrainingAnd(t *testing.T, seed uint64, adjust func(*world), test func(*training)) {
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(context.Background())
		tr := newTraining(ctx, t, seed)
		adjust(tr.world)
		defer time.AfterFunc(15*time.Minute, func() { panic(fmt.Sprintf("seed %d does not end", seed)) }).Stop()
		defer tr.bg.Wait()
		defer stop()
		for i := range 2 {
			n := newNode(tr.world, i)
			n.link.rate = 256 << 10
			tr.nodes = append(tr.nodes, n)
			n.restart(tr.rng)
			defer n.halt()
		}
		test(tr)
	})
}

func newTraining(ctx context.Context, t *testing.T, seed uint64) *training {
	r := rand.New(rand.NewPCG(seed, 63))
	w := &world{t: t, ctx: ctx, start: time.Now(), rng: r, chance: newChance(seed), healed: true, writeBack: namesToo,
		faults: faults{near: 10 * time.Millisecond, far: 50 * time.Millisecond}}
	w.chance.start = w.start
	if seed%2 == 1 {
		w.writeBack = durableAtSpoke
	}
	tr := &training{world: w, program: programs[seed/2%uint64(len(programs))], sync: r.IntN(2) == 0, commit: fabric.CommitSync}
	tr.size = []int{1000, 20_000, 100_000, 600_000}[r.IntN(4)]
	tr.pace = between(r, 200*time.Millisecond, 2*time.Second)
	if tr.sync && r.IntN(2) == 0 {
		tr.commit = fabric.CommitReply // an NFS client, which commits when it closes
	}
	t.Logf("%s: %d bytes, fsync %v, commit %d, durable=spoke %v", tr.name, tr.size, tr.sync, tr.commit, w.writeBack == durableAtSpoke)
	w.hubs = newHubs(w)
	for _, h := range w.hubs.nodes {
		h.begin()
	}
	return tr
}

func (tr *training) newJob() *job {
	p := tr.nodes[tr.site].running(tr.ctx)
	j := &job{fs: p.portal.As(fabric.Cred{Commit: tr.commit}), rng: rand.New(rand.NewPCG(tr.rng.Uint64(), 0)), size: tr.size, sync: tr.sync}
	j.commit = tr.commit
	j.start(p.ctx)
	return j
}

func (tr *training) save(j *job) {
	tr.steps++
	tr.step(j, fmt.Sprintf("%04d", tr.steps))
}

// saveFirst gets one checkpoint to the hub, and starts the checks.
func (tr *training) saveFirst() {
	j := tr.newJob()
	defer j.stop(nil)
	j.first = true
	j.ok(fsutil.MkdirAll(j.ctx, j.fs, "run"))
	tr.save(j)
	if !j.ok(tr.nodes[0].running(tr.ctx).spoke.FlushAll(j.ctx)) {
		tr.t.Fatal("the first save:", context.Cause(j.ctx))
	}
	tr.withState(0, func(s *replica) { s.committed = tr.checkCommitted })
}

func (tr *training) withState(hub int, use func(*replica)) {
	s := tr.hubs.nodes[hub].state
	s.mu.Lock()
	defer s.mu.Unlock()
	use(s)
}

// checkCommitted checks a state as it is. Under durable=spoke the promise is for a snapshot, and for an accepted loss.
func (tr *training) checkCommitted(state *kv.Mem) {
	tr.states++
	if tr.writeBack == durableAtSpoke {
		tr.checkTree("a snapshot", tr.snapshotOf(state))
	} else {
		tr.checkTree("the hub", tr.runIn(state, fabric.RootIno))
	}
}

func (tr *training) snapshotOf(state *kv.Mem) runDir {
	state = state.Clone()
	namespace.Apply(state, 0, namespace.Command{Ops: []namespace.Op{&namespace.TakeSnapshot{Name: "now", Root: fabric.RootIno, Path: "/"}}})
	return tr.runIn(namespace.WithPast(state), fabric.RootIno.In(1))
}

func (tr *training) runIn(v kv.View, root fabric.Ino) runDir {
	dir, _, _ := namespace.GetDentry(v, root, "run")
	return runDir{v, dir, tr.size}
}

func (tr *training) checkTree(where string, r runDir) {
	if !tr.t.Failed() && !tr.holds(r) {
		tr.t.Errorf("at %v, %s has only: %v", time.Since(tr.start), where, r)
	}
}

var errKilled = errors.New("the job was killed")

// resume runs the job at the present site. As a scheduler does, it starts the job again after an error.
func (tr *training) resume() {
	template, p := tr.newJob(), tr.nodes[tr.site].running(tr.ctx)
	ended := make(chan struct{})
	tr.killJob = func() {
		template.stop(errKilled)
		<-ended
	}
	go func() {
		defer close(ended)
		for pause(template.ctx, between(template.rng, time.Millisecond, tr.pace)) {
			j := *template
			j.start(template.ctx)
			before := p.node.loss()
			tr.save(&j)
			if template.ctx.Err() == nil {
				tr.checkError(p, before, "save", context.Cause(j.ctx))
			}
			j.stop(nil)
		}
	}()
}

func (tr *training) wait(longest time.Duration) {
	pause(tr.ctx, between(tr.rng, time.Millisecond, longest))
}

// suffer lets the job run for a while, and then one disaster strikes.
func (tr *training) suffer() {
	n := tr.nodes[tr.site]
	var backup *kv.Mem
	tr.wait(5 * time.Second)
	tr.withState(0, func(s *replica) { backup = s.kv.Clone() })
	tr.wait(5 * time.Second)
	n.link.cut(tr.rng.IntN(3) != 0, true)
	if tr.rng.IntN(2) == 0 {
		tr.wait(2 * time.Second) // the job goes on without the hub
	}
	disaster := []string{"restart", "loss", "loss", "restore", "takeover"}[tr.rng.IntN(5)]
	crashes := disaster == "restart" || tr.rng.IntN(2) == 0
	tr.t.Logf("at %v, step %d: %s at site %d; its node crashes: %v", time.Since(tr.start), tr.steps, disaster, tr.site, crashes)
	if crashes {
		n.crash(tr.rng, tr.rng.IntN(2) == 0)
	}
	tr.killJob()
	if disaster != "restart" {
		n.link.cut(true, true)
		if disaster != "loss" {
			tr.restore(backup, disaster == "takeover")
		}
		tr.acceptLoss()
		tr.site = 1 - tr.site
		tr.resume()
		tr.wait(5 * time.Second)
	}
	n.link.cut(false, false)
	if crashes {
		n.restart(tr.rng)
	}
	if disaster == "restart" {
		tr.resume()
	}
}

// restore starts the hub from an earlier state, as a restore or a standby does.
func (tr *training) restore(backup *kv.Mem, promoted bool) {
	info, _ := namespace.GetInfo(backup)
	next := &namespace.Reborn{History: tr.rng.Uint64() | 1}
	if promoted {
		next.History = namespace.PromotedHistory(info.History)
	}
	namespace.Apply(backup, 0, namespace.Command{Ops: []namespace.Op{next}})
	for _, h := range tr.hubs.nodes {
		h.end()
	}
	pause(tr.ctx, time.Second)
	tr.hubs.group.Settle()
	for i := range tr.hubs.nodes {
		tr.withState(i, func(s *replica) { s.kv, s.view, s.readers = *backup.Clone(), nil, 0 })
	}
	tr.hubs.group.Elect(0)
	for _, h := range tr.hubs.nodes {
		h.begin()
	}
}

// acceptLoss does what an operator does once the hub holds the lost node's files.
func (tr *training) acceptLoss() {
	pause(tr.ctx, 2*rights.DefaultLease)
	_, err := tr.hubs.admin().AcceptLoss(tr.ctx, admin.Loss{Namespace: tr.hubs.info.Name, Path: "/run"})
	if err != nil && code(err) != fabric.NotExist {
		tr.t.Error("accept the loss:", err)
	}
	tr.withState(0, func(s *replica) { tr.checkTree("after the loss, the hub", tr.runIn(&s.kv, fabric.RootIno)) })
}

// finish checks that the job can still save, and that nothing is left behind.
func (tr *training) finish() {
	tr.killJob()
	pause(tr.ctx, 2*rights.DefaultLease)
	for _, n := range tr.nodes { // a node that has returned may still be parking megabytes over its slow link
		for end := time.Now().Add(time.Minute); n.running(tr.ctx).spoke.Status().Dirty > 0 && time.Now().Before(end); {
			pause(tr.ctx, time.Second)
		}
	}
	j := tr.newJob()
	defer j.stop(nil)
	if tr.save(j); !j.ok(nil) {
		tr.t.Error("the last save:", context.Cause(j.ctx))
	}
	for _, n := range tr.nodes {
		p := n.running(tr.ctx)
		n.process = nil
		if err := p.server.Close(tr.ctx); err != nil {
			tr.t.Errorf("%s does not stop cleanly: %v", n.name, err)
		}
	}
	pause(tr.ctx, time.Second)
	tr.hubs.group.Settle()
	tr.same()
	tr.withState(0, func(s *replica) {
		live := tr.runIn(&s.kv, fabric.RootIno)
		tr.checkTree("at the end, the hub", live)
		if past := tr.snapshotOf(&s.kv); past.String() != live.String() || tr.states == 0 {
			tr.t.Errorf("after %d states, the hub has %v, and a snapshot %v", tr.states, live, past)
		}
	})
	for _, wrong := range tr.wrong {
		tr.t.Error(wrong)
	}
}
