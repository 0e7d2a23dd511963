// Package exports keeps the records of a namespace's exports, checks their targets and runs them. fabric/hub/export does the
// copying.
package exports

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/host"
	"github.com/spokefs/spokefs/fabric/hub"
	"github.com/spokefs/spokefs/fabric/hub/export"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/hubbucket"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/jobs"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/systemgroup"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage/disk"
)

const (
	// exportTick is the time between looks at the records and the rules, and between saves of a run's progress.
	exportTick = time.Second
	// exportsAtOnce limits the exports of a namespace that are copying. Others wait.
	exportsAtOnce = 4
	// exportPrefix and the export's ID name its snapshot and its scratch space.
	exportPrefix = "export-"
)

// Deps are the machine and the namespace of an Exporter.
type Deps struct {
	host.Host
	Jobs      *jobs.Runner
	System    *systemgroup.Group
	Rollbacks *hubbucket.Rollbacks

	Info    namespace.Info
	Engine  *hub.Namespace
	State   hub.State
	Scratch disk.Dir // the namespace's directory
	// Directory resolves the path of a directory in the live tree.
	Directory func(path string) (fabric.Ino, error)
	// Namespaces returns this node's replicas of all namespaces, in a fixed order.
	Namespaces func() []hub.State
}

// Exporter runs the exports of a namespace while this node leads it. Each export has at most one worker, which serves one
// value of its Run.
type Exporter struct {
	cfg   *config.Hub
	deps  Deps
	wake  chan struct{} // capacity 1
	slots chan struct{} // semaphore for exportsAtOnce

	// Only Run uses these.
	working sync.WaitGroup
	workers map[uint64]*worker
	names   []string // of the exports when scratch space was last pruned; nil before
}

// New returns an Exporter, which copies nothing until Run is called.
func New(cfg *config.Hub, deps Deps) *Exporter {
	return &Exporter{
		cfg: cfg, deps: deps,
		wake: make(chan struct{}, 1), slots: make(chan struct{}, exportsAtOnce), workers: map[uint64]*worker{},
	}
}

func (x *Exporter) now() fabric.Time { return fabric.Time(x.deps.Now().UnixNano()) }

func exportName(job *namespace.Export) string { return fmt.Sprintf("%s%016x", exportPrefix, job.ID()) }

// beginRun makes a record that of a new run.
func beginRun(e *namespace.Export) {
	e.Run++
	e.State = namespace.ExportRunning
	e.Taken = 0
	e.Error = ""
	e.Verify = false
	e.ExportProgress = namespace.ExportProgress{}
}

// Records returns the exports, including removed ones that still have to be cleaned up.
func (x *Exporter) Records() []namespace.Export {
	v, done := x.deps.State.View()
	defer done()
	return slices.Collect(namespace.Exports(v))
}

// Change commits a change to a record, and has the workers follow it.
func (x *Exporter) Change(ctx context.Context, id uint64, change func(*namespace.Export) error) error {
	defer x.poke()
	return x.deps.Engine.ChangeExport(ctx, id, change)
}

func (x *Exporter) poke() {
	select {
	case x.wake <- struct{}{}:
	default:
	}
}

// Run keeps the workers in line with the records, until ctx ends.
func (x *Exporter) Run(ctx context.Context) {
	defer x.working.Wait()
	x.deps.Jobs.Run(ctx, jobs.Job{Name: "schedule exports", Namespace: x.deps.Info.Name}, jobs.Schedule{
		Leads: x.deps.Engine.Leads, Every: exportTick, Wake: x.wake,
		Round: func(context.Context) error {
			records := x.Records()
			x.pruneScratch(records)
			x.reconcile(ctx, records) // the workers outlast the round
			return nil
		},
		Follow: func() {
			x.pruneScratch(x.Records())
			x.reconcile(ctx, nil)
		},
	})
}

// reconcile stops the workers whose run is not among records, and starts those that are missing.
func (x *Exporter) reconcile(ctx context.Context, records []namespace.Export) {
	runs := map[uint64]uint64{}
	for _, job := range records {
		runs[job.ID()] = job.Run
	}
	for id, w := range x.workers {
		if w.ended.Load() {
			delete(x.workers, id)
		} else if runs[id] != w.run {
			w.stop()
		}
	}
	for _, job := range records {
		if x.workers[job.ID()] != nil {
			continue
		}
		ctx, stop := context.WithCancel(ctx)
		w := &worker{
			x: x, id: job.ID(), run: job.Run, name: exportName(&job), stop: stop,
			slog: x.deps.Log.With("namespace", x.deps.Info.Name, "path", job.Path, "target", job.Target),
		}
		x.workers[w.id] = w
		x.working.Go(func() {
			w.work(ctx)
			stop()
			w.ended.Store(true)
			x.poke()
		})
	}
}

// pruneScratch deletes the scratch space of exports that were removed, also while this node was down.
func (x *Exporter) pruneScratch(records []namespace.Export) {
	names := []string{}
	for _, job := range records {
		names = append(names, exportName(&job))
	}
	for _, w := range x.workers {
		names = append(names, w.name)
	}
	slices.Sort(names)
	if x.names != nil && slices.Equal(names, x.names) {
		return
	}
	x.names = names
	entries, err := x.deps.Scratch.List()
	for _, e := range entries {
		if strings.HasPrefix(e.Name, exportPrefix) && !slices.Contains(names, e.Name) {
			err = errors.Join(err, x.deps.Scratch.RemoveAll(e.Name))
		}
	}
	if err != nil {
		x.deps.Log.Warn("cannot delete the scratch space of a removed export", "err", err)
	}
}

// permit says why an export may not write now.
func (x *Exporter) permit(job *namespace.Export) error {
	target := findExportTarget(x.cfg, job.Target)
	rules, doneRules := x.deps.System.Local()
	defer doneRules()
	v, done := x.deps.State.View()
	defer done()
	if namespace.Restored(v) != 0 || x.deps.Rollbacks.Unconfirmed() != nil {
		return errors.New("the namespace was restored, and the target may have newer files: exports wait for 'spokefs hub confirm'")
	}
	return errors.Join(target.checkResidency(rules, x.deps.Info.Name), target.checkImports(v, job.Path))
}

func (x *Exporter) openTarget(ctx context.Context, job *namespace.Export) (export.Target, error) {
	return findExportTarget(x.cfg, job.Target).open(ctx, x.cfg, x.deps.Host, export.NewOwner(x.deps.Info.ID, job.Path, false))
}
