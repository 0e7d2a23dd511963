package exports

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/hub/export"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/jobs"
	"github.com/spokefs/spokefs/fabric/hub/state"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/internal/retry"
	"github.com/spokefs/spokefs/storage/chunk"
)

var exportBackoff = retry.Backoff{First: time.Second, Max: 5 * time.Minute}

var errOvertaken = errors.New("the export was started again, paused or removed")

// worker takes one run of an export from its start to that of the next. It changes the record only while that has
// its run.
type worker struct {
	x       *Exporter
	id, run uint64
	name    string
	slog    *slog.Logger
	stop    context.CancelFunc
	ended   atomic.Bool
}

func (w *worker) work(ctx context.Context) {
	for pause := time.Duration(0); ; {
		err := w.step(ctx)
		if ctx.Err() != nil || errors.Is(err, errOvertaken) {
			return
		}
		if err == nil {
			continue
		}
		unsaved := w.save(ctx, func(e *namespace.Export) { e.Error = fmt.Sprintf("%.2000s", err) })
		w.slog.Warn("export failed; will retry", "err", errors.Join(err, unsaved))
		if !exportBackoff.Wait(ctx, &pause) {
			return
		}
	}
}

func (w *worker) save(ctx context.Context, change func(*namespace.Export)) error {
	return w.x.deps.Engine.ChangeExport(ctx, w.id, func(e *namespace.Export) error {
		if e.Run != w.run {
			return errOvertaken
		}
		change(e)
		return nil
	})
}

// step does what the record's state asks for.
func (w *worker) step(ctx context.Context) error {
	v, done := w.x.deps.State.View()
	job, _ := namespace.GetExport(v, w.id)
	done()
	if job.Run != w.run {
		return errOvertaken
	}
	if job.State == namespace.ExportRunning {
		return w.copy(ctx, &job)
	}
	if err := w.dropSnapshot(ctx); err != nil {
		return err
	}
	if job.State == namespace.ExportRemoved {
		return w.save(ctx, func(e *namespace.Export) { e.State = 0 })
	}
	if job.Error != "" { // of an earlier attempt at this step
		return w.save(ctx, func(e *namespace.Export) { e.Error = "" })
	}
	// A clock that was set back delays the next run by one period at most.
	for job.State == namespace.ExportPaused || job.Every == 0 || time.Duration(w.x.now()-job.Finished).Abs() < job.Every {
		if !retry.Sleep(ctx, exportTick) {
			return ctx.Err()
		}
	}
	return w.save(ctx, beginRun)
}

// copy makes one attempt at the run.
func (w *worker) copy(ctx context.Context, job *namespace.Export) error {
	tree, err := w.tree(ctx, job)
	if err != nil {
		return err
	}
	select {
	case w.x.slots <- struct{}{}:
		defer func() { <-w.x.slots }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if err := w.x.deps.System.Sync(ctx); err != nil { // for the residency rule
		return err
	}
	if err := w.x.permit(job); err != nil {
		return err
	}
	target, err := w.x.openTarget(ctx, job)
	if err != nil {
		return err
	}
	defer target.Close()
	scratch, err := state.ReopenScratch(w.x.deps.Scratch, w.name)
	if err != nil {
		return err
	}
	defer scratch.Close()
	imported, err := findImported(ctx, findExportTarget(w.x.cfg, job.Target), w.x.deps.Namespaces)
	if err != nil {
		return err
	}
	run := &export.Run{
		Tree: tree, Fetch: w.x.deps.Engine.FetchOnce, Hasher: chunk.New(w.x.deps.Info.DigestKey),
		Target: target, Scratch: scratch, Verify: job.Verify, Imported: imported.has, Log: w.slog,
	}
	progress, err := w.watch(ctx, run, job)
	if err != nil {
		return err
	}
	w.slog.Info("export finished", "files", progress.Files, "sent", progress.Sent, "removed", progress.Removed, "skipped", progress.Skipped)
	return w.save(ctx, func(e *namespace.Export) {
		addAttempt(e, job, progress)
		e.State = namespace.ExportDone
		e.Error = ""
		e.Finished = w.x.now()
		e.LastSkipped = e.Skipped
	})
}

// watch does a run, saves its progress, and stops it once it is no longer permitted. The export's record has its failures,
// so the runner only needs to see a stall.
func (w *worker) watch(ctx context.Context, run *export.Run, job *namespace.Export) (total namespace.ExportProgress, err error) {
	t := w.x.deps.Jobs.Track(jobs.Job{Name: "export to " + job.Target, Namespace: w.x.deps.Info.Name, Patience: jobs.ScanPatience})
	defer t.Forget()
	t.Attempt(ctx, func(ctx context.Context) error {
		var steps int64
		total, err = run.Do(ctx, exportTick, func(p namespace.ExportProgress) error {
			if now := p.Files + p.Sent + p.Removed + p.DoneBytes; now != steps {
				steps = now
				jobs.Progress(ctx)
			}
			if err := w.x.permit(job); err != nil {
				return err
			}
			return w.save(ctx, func(e *namespace.Export) { addAttempt(e, job, p) })
		})
		return nil
	})
	return total, err
}

// addAttempt records the progress of an attempt, which began with the record before.
func addAttempt(e, before *namespace.Export, p namespace.ExportProgress) {
	if p.Sent+p.Removed > 0 {
		e.Error = ""
	}
	e.ExportProgress = p
	e.Sent += before.Sent
	e.SentBytes += before.SentBytes
	e.Removed += before.Removed
}

// tree returns what the run copies. It takes a snapshot unless the export names one, or the run still has its own.
func (w *worker) tree(ctx context.Context, job *namespace.Export) (export.Tree, error) {
	find := func() (export.Tree, error) {
		return export.FindTree(w.x.deps.State.View, cmp.Or(job.Snapshot, w.name), job.Path)
	}
	tree, err := find()
	if err == nil && tree.Snapshot.Taken == job.Taken {
		return tree, nil
	}
	if job.Snapshot == "" {
		if err = w.takeSnapshot(ctx, job.Path); err == nil {
			tree, err = find()
		}
	}
	if err != nil {
		return tree, err
	}
	return tree, w.save(ctx, func(e *namespace.Export) { e.Taken = tree.Snapshot.Taken })
}

// publishWait is how long an export waits for spokes to publish. The writes of a slower spoke are left out.
const publishWait = 30 * time.Second

func (w *worker) takeSnapshot(ctx context.Context, path string) error {
	dir, err := w.x.deps.Directory(path)
	if err := cmp.Or(err, w.dropSnapshot(ctx)); err != nil {
		return err
	}
	op := &namespace.TakeSnapshot{Name: w.name, Root: dir, Path: path}
	patience, stop := context.WithTimeout(ctx, publishWait)
	defer stop()
	if err = w.x.deps.Engine.TakeSnapshot(patience, op, true); err != nil && errors.Is(patience.Err(), context.DeadlineExceeded) {
		w.slog.Warn("export leaves out writes that a spoke has not published in time")
		err = w.x.deps.Engine.TakeSnapshot(ctx, op, false)
	}
	if err != nil {
		return fmt.Errorf("take snapshot: %w", err)
	}
	return nil
}

func (w *worker) dropSnapshot(ctx context.Context) error {
	v, done := w.x.deps.State.View()
	_, ok := export.FindSnapshot(v, w.name)
	if done(); !ok {
		return nil
	}
	if err := w.x.deps.Engine.DropSnapshot(ctx, w.name); err != nil && !errors.Is(err, fabric.NotExist) {
		return fmt.Errorf("remove snapshot: %w", err)
	}
	return nil
}
