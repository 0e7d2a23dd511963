package hubnode

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/internal/export"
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

// exporter runs the exports of a namespace while this node leads it. Each export has at most one worker, which serves one
// value of its Run.
type exporter struct {
	*env
	system  *systemGroup
	n       *served
	scratch disk.Dir      // the namespace's directory
	wake    chan struct{} // capacity 1
	slots   chan struct{} // semaphore for exportsAtOnce

	// Only run uses these.
	workers map[uint64]*exportWorker
	names   []string // of the exports when scratch space was last pruned; nil before
}

func (o *namespaceOpener) startExporter(s *served, dir disk.Dir) {
	s.exporter = &exporter{
		env: o.env, system: o.system, n: s, scratch: dir,
		wake: make(chan struct{}, 1), slots: make(chan struct{}, exportsAtOnce), workers: map[uint64]*exportWorker{},
	}
	if o.deps.OpenTarget != nil {
		s.done.Go(func() { s.exporter.run(s.ctx) })
	}
}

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

func (x *exporter) records() []namespace.Export {
	v, done := x.n.group.state.View()
	defer done()
	return slices.Collect(namespace.Exports(v))
}

// change commits a change to a record, and has the workers follow it.
func (x *exporter) change(ctx context.Context, id uint64, change func(*namespace.Export) error) error {
	defer x.poke()
	return x.n.engine.ChangeExport(ctx, id, change)
}

func (x *exporter) poke() {
	select {
	case x.wake <- struct{}{}:
	default:
	}
}

func (x *exporter) run(ctx context.Context) {
	tick := time.NewTicker(exportTick)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-x.wake:
		case <-ctx.Done():
			return
		}
		jobs := x.records()
		x.pruneScratch(jobs)
		if !x.n.engine.Leads() {
			jobs = nil
		}
		x.reconcile(ctx, jobs)
	}
}

// reconcile stops the workers whose run is not among jobs, and starts those that are missing.
func (x *exporter) reconcile(ctx context.Context, jobs []namespace.Export) {
	runs := map[uint64]uint64{}
	for _, job := range jobs {
		runs[job.ID()] = job.Run
	}
	for id, w := range x.workers {
		if w.ended.Load() {
			delete(x.workers, id)
		} else if runs[id] != w.run {
			w.stop()
		}
	}
	for _, job := range jobs {
		if x.workers[job.ID()] != nil {
			continue
		}
		ctx, stop := context.WithCancel(ctx)
		w := &exportWorker{
			x: x, id: job.ID(), run: job.Run, name: exportName(&job), stop: stop,
			slog: x.slog.With("namespace", x.n.info.Name, "path", job.Path, "target", job.Target),
		}
		x.workers[w.id] = w
		x.n.done.Go(func() {
			w.work(ctx)
			stop()
			w.ended.Store(true)
			x.poke()
		})
	}
}

// pruneScratch deletes the scratch space of exports that were removed, also while this node was down.
func (x *exporter) pruneScratch(jobs []namespace.Export) {
	names := []string{}
	for _, job := range jobs {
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
	entries, err := x.scratch.List()
	for _, e := range entries {
		if strings.HasPrefix(e.Name, exportPrefix) && !slices.Contains(names, e.Name) {
			err = errors.Join(err, x.scratch.RemoveAll(e.Name))
		}
	}
	if err != nil {
		x.slog.Warn("cannot delete the scratch space of a removed export", "err", err)
	}
}

// permit says why an export may not write now.
func (x *exporter) permit(job *namespace.Export) error {
	target := findExportTarget(&x.cfg, job.Target)
	rules, doneRules := x.system.state.View()
	defer doneRules()
	v, done := x.n.group.state.View()
	defer done()
	if namespace.Restored(v) != 0 {
		return errors.New("the namespace was restored, and the target may have newer files: exports wait for 'spokefs hub confirm'")
	}
	return errors.Join(target.checkResidency(rules, x.n.info.Name), target.checkImports(v, job.Path))
}

func (x *exporter) openTarget(ctx context.Context, job *namespace.Export) (export.Target, error) {
	return findExportTarget(&x.cfg, job.Target).open(ctx, &x.cfg, x.deps.Host, export.NewOwner(x.n.info.ID, job.Path, false))
}
