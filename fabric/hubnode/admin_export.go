package hubnode

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/internal/export"
	"github.com/spokefs/spokefs/storage"
)

// minPeriod is the shortest period of an import's or export's schedule.
const minPeriod = 10 * time.Second

func checkPeriod(every *time.Duration) error {
	if every != nil && *every != 0 && *every < minPeriod {
		return fmt.Errorf("the period must be at least %v, or 0 for no schedule, got %v", minPeriod, *every)
	}
	return nil
}

// StartExport implements ops.Node.
func (a treeAdmin) StartExport(ctx context.Context, r admin.ExportRequest) (admin.Export, error) {
	const op = "export"
	s, err := a.find.leading(ctx, op, r.Namespace)
	if err != nil {
		return admin.Export{}, err
	}
	if err := a.system.sync(ctx); err != nil {
		return admin.Export{}, err
	}
	job, err := parseExport(r.ExportSpec)
	if err = cmp.Or(err, checkPeriod(r.Every)); err == nil {
		err = s.exporter.probe(ctx, &job)
	}
	if err != nil {
		return admin.Export{}, &fabric.Error{Op: op, Code: fabric.Invalid, Err: err}
	}
	if err := a.system.raiseVersion(ctx, fabric.VersionExports); err != nil {
		return admin.Export{}, withOp(op, err)
	}
	err = s.exporter.change(ctx, job.ID(), func(e *namespace.Export) error {
		beginRun(e)
		e.Path, e.Target, e.Snapshot, e.Verify = job.Path, job.Target, job.Snapshot, job.Verify
		if r.Every != nil {
			e.Every = *r.Every
		}
		if e.Every != 0 && e.Snapshot != "" {
			return &fabric.Error{Op: op, Code: fabric.Invalid, Err: errors.New("an export with a schedule takes its own snapshots")}
		}
		job = *e
		return nil
	})
	if errors.Is(err, fabric.TooBig) {
		err = &fabric.Error{Op: op, Code: fabric.TooBig, Err: fmt.Errorf("a namespace can have at most %d exports", namespace.MaxExports)}
	}
	return describeExport(&job), err
}

// probe finds the mistakes of a request before it is stored.
func (x *exporter) probe(ctx context.Context, job *namespace.Export) error {
	_, err := export.FindTree(x.n.group.state.View, job.Snapshot, job.Path)
	if err := cmp.Or(err, x.permit(job)); err != nil {
		return err
	}
	target, err := x.openTarget(ctx, job)
	if err != nil {
		return err
	}
	return target.Close()
}

// PauseExport implements ops.Node.
func (a treeAdmin) PauseExport(ctx context.Context, r admin.ExportRequest) error {
	return a.stopExport(ctx, r, namespace.ExportPaused)
}

// RemoveExport implements ops.Node.
func (a treeAdmin) RemoveExport(ctx context.Context, r admin.ExportRequest) error {
	return a.stopExport(ctx, r, namespace.ExportRemoved)
}

func (a treeAdmin) stopExport(ctx context.Context, r admin.ExportRequest, state namespace.ExportState) error {
	s, err := a.find.leading(ctx, "export", r.Namespace)
	if err != nil {
		return err
	}
	job, err := parseExport(r.ExportSpec)
	if err != nil {
		return &fabric.Error{Op: "export", Code: fabric.Invalid, Err: err}
	}
	return s.exporter.change(ctx, job.ID(), func(e *namespace.Export) error {
		if e.State == 0 || e.State == namespace.ExportRemoved {
			return &fabric.Error{Op: fmt.Sprintf("export of %s to %s", job.Path, job.Target), Code: fabric.NotExist}
		}
		if state == namespace.ExportRemoved {
			*e = namespace.Export{Path: e.Path, Target: e.Target, Step: e.Step, Run: e.Run}
		}
		e.Run++
		e.State = state
		e.Error = ""
		return nil
	})
}

// Exports implements ops.Node.
func (a treeAdmin) Exports(ctx context.Context, ns string) ([]admin.Export, error) {
	s, err := a.find.synced(ctx, "list exports", ns)
	if err != nil {
		return nil, err
	}
	out := []admin.Export{}
	for _, e := range s.exporter.records() {
		if e.State != namespace.ExportRemoved {
			out = append(out, describeExport(&e))
		}
	}
	return out, nil
}

var exportStates = map[namespace.ExportState]string{
	namespace.ExportRunning: admin.ExportRunning, namespace.ExportDone: admin.ExportDone, namespace.ExportPaused: admin.ExportPaused,
}

func describeExport(e *namespace.Export) admin.Export {
	out := admin.Export{
		ID: fmt.Sprintf("%016x", e.ID()), State: exportStates[e.State], Error: e.Error, ExportProgress: e.ExportProgress,
		ExportSpec: admin.ExportSpec{Path: e.Path, Target: e.Target, Snapshot: e.Snapshot, Verify: e.Verify},
	}
	if e.Every != 0 {
		out.Every = new(e.Every)
	}
	if e.Taken != 0 {
		out.Taken = time.Unix(0, int64(e.Taken)).UTC()
	}
	if e.Finished != 0 {
		out.Finished = time.Unix(0, int64(e.Finished)).UTC()
	}
	return out
}

// countFailingTransfers adds to a status the exports, and the imports with a schedule, that need an operator.
func countFailingTransfers(v kv.View, counts *admin.HubCounts) {
	for e := range namespace.Exports(v) {
		why := e.Error
		if why == "" && e.Every != 0 && e.LastSkipped > 0 && e.State != namespace.ExportPaused {
			why = fmt.Sprintf("its last run skipped %d files", e.LastSkipped)
		}
		if why != "" {
			counts.FailingExports++
			counts.ExportProblem = fmt.Sprintf("%s to %s: %s", e.Path, e.Target, why)
		}
	}
	for i := range namespace.Imports(v) {
		if i.Every != 0 && i.Error != "" {
			counts.FailingImports++
			counts.ImportProblem = fmt.Sprintf("%s to /%s: %s", storage.SourceLocation(i.Bucket, i.Prefix), i.Path, i.Error)
		}
	}
}
