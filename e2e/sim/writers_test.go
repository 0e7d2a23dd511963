package sim

import (
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/fsutil"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/internal/testenv"
)

// Three jobs work on one node, each in its own directory: a victim, a twin with the same uid, and a bystander with another. One
// trouble strikes, and three rules must hold:
//   - Each change that has returned success is in place at the end, unless the trouble excuses it. If one is not, no later change
//     of that job is in place either, and the job gets an error before it can go on.
//   - A job that has lost nothing gets no error and goes on, although the twin keeps a log in the common parent directory, and a
//     fourth job of that uid holds a lock.
//   - The bystander, whose files need no bucket, never waits for the others' content.

// The first seeds run each trouble on both kinds of portal.
func TestFirstWriters(t *testing.T) { runWriterSeeds(t, 0, uint64(2*len(troubles))) }

func TestAVersionThatItsJobHasRemovedIsNoLoss(t *testing.T) { runWriterSeeds(t, 397, 1) }

func TestAChangeDuringACleanStopIsKept(t *testing.T) { runWriterSeeds(t, 642, 1) }

func TestAVersionIsSkippedWithItsReplacement(t *testing.T) { runWriterSeeds(t, 400, 1) }

// TestSimWriters takes the variables of TestSim.
func TestSimWriters(t *testing.T) {
	testenv.Long(t)
	first, count := chosenSeeds(200)
	runWriterSeeds(t, first, count)
}

// TestSimCrashesWithoutABucket takes the variables of TestSim.
func TestSimCrashesWithoutABucket(t *testing.T) {
	testenv.Long(t)
	first, count := chosenSeeds(40)
	runTroubles(t, first, count, []trouble{{"a crash while the bucket is down", (*writers).crashWithoutBucket}})
}

func runWriterSeeds(t *testing.T, first, count uint64) { runTroubles(t, first, count, troubles) }

func runTroubles(t *testing.T, first, count uint64, troubles []trouble) {
	eachSeed(t, first, count, func(t *testing.T, seed uint64) {
		withJob(t, seed, 0, func(tr *training, _ *job) { newWriters(tr).suffer(troubles[seed/2%uint64(len(troubles))]) })
	})
}

// writers is the three jobs.
type writers struct {
	*training
	victim, twin, bystander *worker
	working                 sync.WaitGroup
}

// trouble is something that happens while the jobs work. strike returns once it is over.
type trouble struct {
	name   string
	strike func(*writers)
}

var troubles = []trouble{
	{"an outage with a reader", func(w *writers) {
		w.duringOutage(func(other *job) {
			for _, l := range w.all() {
				for range other.fs.ReadDir(w.ctx, l.ino, fabric.Pos{}) { // a held directory gives an error
				}
			}
		})
	}},
	{"an outage with a neighbour", func(w *writers) {
		w.duringOutage(func(other *job) { w.intrude(other, "neighbour") })
	}},
	{"an outage with a conflict", func(w *writers) {
		w.duringOutage(func(other *job) {
			w.victim.mayLose = true
			w.intrude(other, w.victim.newest())
		})
	}},
	{"a bucket that is down", func(w *writers) { w.withoutBucket(w.hubs.bucket.set) }},
	{"a bucket that is full", func(w *writers) { w.withoutBucket(w.hubs.bucket.full.Store) }},
	{"a quota", func(w *writers) {
		w.victim.mayFail = true
		quota := admin.Quota{Namespace: w.hubs.info.Name, Path: "/run/" + w.victim.dir, Bytes: 1 + w.rng.Int64N(400_000)}
		if err := w.hubs.admin().SetQuota(w.ctx, quota); err != nil {
			w.t.Error(err)
		}
		w.victim.mayLose = true // what was written before the quota may be too much for it
		w.wait(10 * time.Second)
	}},
	{"a clean stop", func(w *writers) {
		for _, l := range w.all() {
			l.mayFail = true
		}
		n := w.nodes[0]
		p := n.running(w.ctx)
		if err := p.server.Close(w.ctx); err != nil {
			w.t.Error("the stop:", err)
		}
		n.crash(w.rng, false)
		n.restart(w.rng)
	}},
	{"a restore", func(w *writers) {
		var backup *kv.Mem
		idle := w.twin.rest()
		w.flush(0)
		w.withState(0, func(s *replica) { backup = s.kv.Clone() })
		w.wait(5 * time.Second)
		w.victim.mayLose = true
		w.bystander.mayLose = true
		w.twin.mayLose = w.writeBack == durableAtSpoke // it shares the victim's undo log
		for _, l := range w.all() {
			l.inDoubt = l.mayLose
		}
		w.restore(backup, w.rng.IntN(2) == 0)
		pause(w.ctx, rights.DefaultLease) // until the node knows
		idle()                            // otherwise the twin has lost nothing, and must go on
	}},
	{"an accepted loss", func(w *writers) {
		w.duringOutage(func(*job) {
			for _, l := range w.all() {
				l.mayLose = w.writeBack == durableAtSpoke
			}
			_, err := w.hubs.admin().AcceptLoss(w.ctx, admin.Loss{Namespace: w.hubs.info.Name, Path: "/run"})
			if err != nil && code(err) != fabric.NotExist {
				w.t.Error("accept the loss:", err)
			}
		})
	}},
}

func newWriters(tr *training) *writers {
	w := &writers{training: tr}
	w.victim = w.newWorker("victim", 1, 1000, 20_000, 100_000)
	w.twin = w.newWorker("twin", 1, 1000, 20_000)
	w.twin.destroys = tr.rng.IntN(2) == 0
	w.bystander = w.newWorker("bystander", 2, 1000)
	w.twin.put("twin.log", nil)
	w.lock(w.jobAt(0, 1), "lock")
	return w
}

func (w *writers) all() []*worker { return []*worker{w.victim, w.twin, w.bystander} }

func (w *writers) duringOutage(meanwhile func(other *job)) {
	other := w.jobAt(1, 0)
	w.nodes[0].link.cut(true, true)
	pause(w.ctx, 2*rights.DefaultLease)
	meanwhile(other)
	w.nodes[0].link.cut(false, false)
}

// intrude writes a file in the victim's directory from another site, unless that is held.
func (w *writers) intrude(other *job, name string) {
	w.victim.foreign = name
	other.sync = true
	other.put(w.victim.dir+"/"+name, []byte("foreign"))
}

// withoutBucket checks that neither the bystander nor a site that reads its files waits for the bucket.
func (w *writers) withoutBucket(fail func(bool)) {
	const patience = 3 * time.Second
	reader := w.jobAt(1, 0)
	fail(true)
	defer fail(false)
	for range 8 {
		before := w.bystander.steps()
		pause(w.ctx, patience)
		if w.bystander.steps() == before {
			w.t.Errorf("the bystander has made no change in %v", patience)
		}
		ctx, cancel := context.WithTimeout(w.ctx, patience)
		for _, err := range reader.fs.ReadDir(ctx, w.bystander.ino, fabric.Pos{}) {
			if err != nil {
				w.t.Error("another site lists the bystander's files:", err)
			}
		}
		cancel()
	}
}

// crashWithoutBucket checks that the node serves again while changes of its last run wait for the bucket, and loses none of them.
func (w *writers) crashWithoutBucket() {
	for _, l := range w.all() {
		l.mayFail, l.mayParkRemoved = true, w.writeBack == durableAtSpoke
	}
	w.hubs.bucket.set(true)
	w.wait(8 * time.Second)
	n := w.nodes[0]
	n.crash(w.rng, false)
	keepsSession := w.rng.IntN(2) == 0
	if !keepsSession {
		pause(w.ctx, 2*rights.DefaultLease)
	}
	mend := time.AfterFunc(time.Minute, func() { w.hubs.bucket.set(false) })
	n.restart(w.rng)
	mayPark := w.writeBack == durableAtSpoke // synced writes to a removed file, and a start waits for what it parks
	if waited := !mend.Stop(); waited && !mayPark {
		w.t.Error("the node has waited for the bucket to start")
	}
	if keepsSession {
		other := w.jobAt(1, 0)
		w.working.Go(func() {
			for range other.fs.ReadDir(w.ctx, w.victim.ino, fabric.Pos{}) {
			}
		})
	}
	next := w.newWorker("next", 2, 1000)
	end := make(chan struct{})
	w.working.Go(func() { next.work(end) })
	earlier := w.bystander
	w.bystander = next
	w.withoutBucket(w.hubs.bucket.set)
	w.bystander = earlier
	close(end)
}

func (w *writers) suffer(t trouble) {
	w.t.Log(t.name)
	end := make(chan struct{})
	for _, l := range w.all() {
		w.working.Go(func() { l.work(end) })
	}
	pause(w.ctx, 2*time.Second)
	w.wait(5 * time.Second)
	t.strike(w)
	pause(w.ctx, rights.DefaultLease)
	close(end)
	w.working.Wait()
	pause(w.ctx, 4*rights.DefaultLease)
	for _, l := range w.all() {
		w.check(l)
	}
}

func (w *writers) check(l *worker) {
	var atHub string
	w.withState(0, func(s *replica) {
		files := map[string]int64{}
		dir := runDir{v: &s.kv, dir: l.ino}
		for _, name := range dir.match("*") {
			files[name] = dir.inode(name).Size
		}
		atHub = l.describe(files)
	})
	step := len(l.states) - 1
	for step >= 0 && l.describe(l.states[step]) != atHub {
		step--
	}
	lost := step < l.acknowledged
	spared := !lost && !l.inDoubt && !w.hasParked(l)
	goesOn := l.try(func(j *job) { j.put(l.dir+"/later", nil) })
	switch {
	case step < 0:
		w.t.Errorf("the %s's directory never had these files: %s; it last had %s", l.dir, atHub, l.describe(l.states[l.acknowledged]))
	case lost && !l.mayLose:
		w.t.Errorf("the hub has %d of the %s's %d changes", step, l.dir, l.acknowledged)
	case lost && goesOn && l.err == nil:
		w.t.Errorf("the %s has lost the changes after %d of %d, and goes on without an error", l.dir, step, l.acknowledged)
	case !spared && !l.mayLose:
		w.t.Errorf("the hub has parked a change of the %s", l.dir)
	case l.err != nil && !l.mayFail && spared:
		w.t.Errorf("the %s has lost nothing, and fails: %v", l.dir, l.err)
	case !goesOn && spared && l.ctx.Err() == nil && l.node == w.nodes[0].running(w.ctx):
		w.t.Errorf("the %s has lost nothing, and is stopped", l.dir)
	}
}

// hasParked reports whether the hub has parked or skipped anything in a worker's directory.
func (w *writers) hasParked(l *worker) bool {
	files, err := w.hubs.admin().ParkedFiles(w.ctx, w.hubs.info.Name)
	w.must(err)
	return slices.ContainsFunc(files, func(f admin.ParkedFile) bool {
		name, isInDir := strings.CutPrefix(f.OriginalPath, "/run/"+l.dir+"/")
		_, isWanted := l.states[l.acknowledged][name]
		return isInDir && (isWanted || f.Skipped != "" || !l.mayParkRemoved)
	})
}

// worker is a job that records what its directory must have after each of its changes.
type worker struct {
	*job
	node     *process
	dir      string
	ino      fabric.Ino
	sizes    []int
	destroys bool // it also removes and replaces files

	// The trouble sets these.
	mayLose, mayFail bool
	mayParkRemoved   bool   // after a crash, its node cannot know who has removed a synced file
	inDoubt          bool   // its node cannot know whether it has lost anything
	foreign          string // a name that another site has written

	turn         chan struct{} // held during a round of changes
	mu           sync.Mutex    // guards the fields below
	states       []map[string]int64
	acknowledged int // the last of the states whose change has returned success
	created      string
	err          error
}

func (w *writers) newWorker(dir string, uid uint32, sizes ...int) *worker {
	l := &worker{job: w.jobAt(0, uid), node: w.nodes[0].running(w.ctx), dir: dir, sizes: sizes, destroys: true}
	l.states = []map[string]int64{{}}
	l.turn = make(chan struct{}, 1)
	launcher := w.jobAt(0, uid) // if the job made its directory, it could be a rank with a marker in the parent
	launcher.mkdir(dir)
	launcher.stop(nil)
	a, err := fsutil.Lookup(l.ctx, l.fs, "run/"+dir)
	if !l.ok(err) {
		w.t.Fatal(context.Cause(l.ctx))
	}
	l.ino = a.Ino
	return l
}

func (l *worker) describe(files map[string]int64) string {
	var all []string
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if name != l.foreign {
			all = append(all, fmt.Sprint(name, ":", files[name]))
		}
	}
	return strings.Join(all, " ")
}

func (l *worker) steps() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.acknowledged
}

// newest returns the name of the file that the job has created last.
func (l *worker) newest() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.created
}

// rest keeps the job idle until resume is called.
func (l *worker) rest() (resume func()) {
	l.turn <- struct{}{}
	return func() { <-l.turn }
}

// try makes some calls, and reports whether they have succeeded. The job's process group outlives an error.
func (l *worker) try(calls func(*job)) bool {
	j := *l.job
	j.ctx, j.stop = context.WithCancelCause(l.ctx)
	defer j.stop(nil)
	calls(&j)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.err == nil && len(l.states) > l.acknowledged+1 {
		l.err = context.Cause(j.ctx)
	}
	return j.ctx.Err() == nil
}

// change makes calls that take the directory through some states. After the first error it does nothing.
func (l *worker) change(calls func(*job), effects ...func(map[string]int64)) {
	if l.err != nil {
		return
	}
	l.mu.Lock()
	for _, effect := range effects {
		next := maps.Clone(l.states[len(l.states)-1])
		effect(next)
		l.states = append(l.states, next)
	}
	l.mu.Unlock()
	if l.try(calls) {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.acknowledged = len(l.states) - 1
	}
}

func (l *worker) create(name string) {
	data := make([]byte, l.sizes[l.rng.IntN(len(l.sizes))]+len(l.states))
	newStream(l.rng.Uint64(), 0).Read(data)
	l.sync = l.rng.IntN(5) == 0
	l.change(func(j *job) { j.put(l.dir+"/"+name, data) },
		func(files map[string]int64) { files[name] = 0 },
		func(files map[string]int64) { files[name] = int64(len(data)) })
}

func (l *worker) work(end <-chan struct{}) {
	for round := 0; l.err == nil && pause(l.ctx, between(l.rng, time.Millisecond, time.Second)); round++ {
		select {
		case <-end:
			return
		case l.turn <- struct{}{}:
		}
		name := fmt.Sprintf("part%03d", round)
		l.create(name)
		if l.destroys && round%2 == 1 {
			replace := func(j *job) {
				for _, either := range []string{name, "state"} { // a kernel looks both names up first
					fsutil.Lookup(j.ctx, j.fs, path.Join("run", l.dir, either))
				}
				j.rename(l.dir+"/"+name, "state")
			}
			l.change(replace, func(files map[string]int64) {
				files["state"] = files[name]
				delete(files, name)
			})
		} else if l.err == nil {
			l.mu.Lock()
			l.created = name
			l.mu.Unlock()
		}
		if old := fmt.Sprintf("part%03d", round-4); l.destroys && round >= 4 && round%2 == 0 {
			l.change(func(j *job) { j.remove(l.dir + "/" + old) }, func(files map[string]int64) { delete(files, old) })
		}
		<-l.turn
	}
}
