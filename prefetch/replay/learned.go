package replay

import (
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/prefetch/internal/detect"
	"github.com/spokefs/spokefs/prefetch/internal/order"
	"github.com/spokefs/spokefs/prefetch/internal/planner"
	"github.com/spokefs/spokefs/prefetch/internal/walk"
)

// learnedDriver runs the planner and implements its effects. Like a loader, the job is taken to have listed its
// directories before it starts. Files have no content, so no container's index is parsed.
type learnedDriver struct {
	*sim
	planner *planner.Planner
	plans   [][]string // that have not been submitted
	ahead   int        // files of submitted plans that have not been opened
	changed bool       // the planner has had news since its last step
	paced   bool       // a step is due for fetches that were held back
}

func newLearned(s *sim, withPlans bool) *learnedDriver {
	d := &learnedDriver{sim: s}
	d.planner = planner.New(planner.Config{InFlight: 1 << 30, ReadAhead: 256 << 20}, d)
	if withPlans {
		d.plans = s.trace.Plans
	}
	d.tick()
	d.step()
	d.submit()
	return d
}

func (d *learnedDriver) instant() fabric.Instant { return fabric.Instant(0).Add(d.now + time.Hour) }

func (d *learnedDriver) tick() {
	d.changed = true
	d.after(planner.Tick, d.tick)
}

func (d *learnedDriver) step() {
	if d.changed {
		d.changed = false
		d.planner.Step(d.instant())
		if d.planner.Paced() && !d.paced {
			d.paced = true
			d.later(2*time.Millisecond, func() { d.paced = false })
		}
	}
}

// later passes a result to the planner after a delay.
func (d *learnedDriver) later(delay time.Duration, f func()) {
	d.after(delay, func() { f(); d.changed = true })
}

// submit keeps the plans one epoch ahead of the job, as the sampler wrapper does.
func (d *learnedDriver) submit() {
	for ; len(d.plans) > 0 && d.ahead < len(d.plans[0]); d.plans = d.plans[1:] {
		plan := prefetch.Plan{Job: "replay"}
		for _, name := range d.plans[0] {
			if f := d.tree.files[cleanPath(name)]; f != nil {
				plan.Files = append(plan.Files, prefetch.PlanFile{Ino: f.ino, Parent: f.dir.ino, Size: f.size})
			}
		}
		d.ahead += len(plan.Files)
		d.planner.Submit(d.instant(), plan) // a refusal shows in the result
	}
	d.changed = true
}

func (d *learnedDriver) access(st *stream, r *row, op prefetch.Op) *prefetch.Access {
	f := r.file
	a := &prefetch.Access{At: d.instant(), Op: op, Stream: uint32(st.id), Ino: f.ino, Parent: f.dir.ino, Size: f.size,
		Process: uint32(st.id) + 1, Kind: prefetch.KindOf(f.name), Mode: d.setting.Mode}
	for i, up := 0, f.dir.parent; i < len(a.Above) && up != nil; i, up = i+1, up.parent {
		a.Above[i] = up.ino
	}
	if op != prefetch.Open {
		a.Off, a.Len = r.Offset, r.Length
	}
	d.changed = true
	return a
}

func (d *learnedDriver) read(st *stream, r *row, missed bool) {
	if st.open != r.file || r.Offset == 0 && r.Length == r.file.size {
		st.open = r.file
		d.planner.Observe(d.access(st, r, prefetch.Open))
		d.ahead--
		d.submit()
	}
	a := d.access(st, r, prefetch.Read)
	if r.file.known = true; missed {
		a.Hit = prefetch.Miss
	}
	d.planner.Observe(a)
}

func (d *learnedDriver) done(st *stream, r *row, waited time.Duration) {
	if waited > 0 {
		a := d.access(st, r, prefetch.Wait)
		a.Hit, a.Waited = prefetch.Miss, waited
		if st.late {
			a.Hit = prefetch.Late
		}
		d.planner.Observe(a)
	}
}

func (d *learnedDriver) report() []prefetch.Job { return d.planner.Report(d.instant()).Jobs }

// Fetch costs a round trip for manifests if it has a file that is new, as it does in the spoke.
func (d *learnedDriver) Fetch(batch *planner.Batch) {
	res := planner.Result{Bytes: make([]int64, len(batch.Ranges))}
	if slices.ContainsFunc(batch.Ranges, func(r planner.Range) bool { return !d.tree.byIno[r.Ino].known }) {
		res.Setup = d.setting.RTT
	}
	p := background
	if batch.Urgent {
		p = urgent
	}
	waiting := 1
	arrived := func() {
		waiting--
		if waiting == 0 {
			d.later(0, func() { d.planner.Done(d.instant(), batch, res) })
		}
	}
	d.after(res.Setup, func() {
		for i, r := range batch.Ranges {
			f := d.tree.byIno[r.Ino]
			f.known = true
			for n := f.blockAt(r.Off); n <= f.blockAt(r.Off+r.Len-1); n++ {
				if b := &d.tree.blocks[n]; !b.cached && !b.fetching {
					res.Bytes[i] += int64(b.size)
				}
				if d.link.fetch(n, p, arrived) {
					waiting++
				}
				d.cache.put(n, held)
			}
		}
		arrived()
	})
}

// Prepare does nothing, which errs on the slow side: Fetch charges the round trip for manifests anyway.
func (d *learnedDriver) Prepare([]planner.Range) {}

func (d *learnedDriver) Retain(r planner.Range, how planner.Retention) {
	to := [...]list{planner.Hold: held, planner.Rehold: held, planner.Unhold: small, planner.Release: released}[how]
	f := d.tree.byIno[r.Ino]
	for n := f.blockAt(r.Off); n <= f.blockAt(r.Off+r.Len-1); n++ {
		d.cache.put(n, to)
	}
}

func (d *learnedDriver) Cached(r planner.Range) bool {
	f := d.tree.byIno[r.Ino]
	return !slices.ContainsFunc(d.tree.blocks[f.blockAt(r.Off):f.blockAt(r.Off+r.Len-1)+1], func(b block) bool { return !b.cached })
}

func (d *learnedDriver) Space(int64) int64 {
	return d.cache.capacity - d.cache.capacity/16 - min(d.cache.bytes[main], d.cache.capacity/3)
}

func (d *learnedDriver) List(ino fabric.Ino) {
	entries := slices.Clone(d.tree.dirOf[ino].entries)
	d.later(time.Millisecond, func() { d.planner.Listed(ino, entries, len(entries) <= walk.MaxEntries) })
}

func (d *learnedDriver) Survey(c detect.Candidate) {
	files := 0
	var list func(*planner.Folder)
	list = func(folder *planner.Folder) {
		var entries []walk.Entry
		for _, e := range d.tree.dirOf[folder.Ino].entries {
			if c.Includes(e.Name, e.Dir) {
				entries = append(entries, e)
			}
		}
		folder.Fill(entries)
		files += len(entries) - len(folder.Subfolders)
		for _, sub := range folder.Subfolders {
			list(sub)
		}
	}
	root := &planner.Folder{Ino: c.Root}
	list(root)
	d.later(time.Duration(files)*2*time.Microsecond, func() { d.planner.Surveyed(d.instant(), c, planner.NewInventory(root)) })
}

// Search charges what a scan costs on one core: see BenchmarkSearch in package order. A drawn seed, a split and a
// job's own numbering are not sought, since that would take minutes of real time for each run.
func (d *learnedDriver) Search(s *planner.Search) {
	if s.Drawn != nil {
		d.later(planner.Tick, func() { d.planner.Searched(s) })
		return
	}
	s.Numbering = nil
	s.Splits = nil
	s.PauseAt = 0
	for !s.Step() && (d.setting.MaxSeed == 0 || s.Tried() < d.setting.MaxSeed) {
	}
	tried := s.Tried()
	if _, found := s.Result(); !found && s.Prefix > 0 {
		tried = order.Seeds
	}
	perSeed := 500*time.Nanosecond + time.Duration(s.Prefix)*10*time.Nanosecond
	d.later(time.Millisecond+time.Duration(tried)*perSeed, func() { d.planner.Searched(s) })
}

func (*learnedDriver) Parse(fabric.Ino, prefetch.Kind, int64) {}
