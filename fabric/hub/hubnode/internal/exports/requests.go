package exports

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/hub/export"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// Start begins a run of a new or existing export.
func (x *Exporter) Start(ctx context.Context, r admin.ExportSpec) (admin.Export, error) {
	const op = "export"
	if err := x.deps.System.Sync(ctx); err != nil {
		return admin.Export{}, err
	}
	job, err := parseExport(r)
	if err == nil {
		err = x.probe(ctx, &job)
	}
	if err != nil {
		return admin.Export{}, &fabric.Error{Op: op, Code: fabric.Invalid, Err: err}
	}
	err = x.Change(ctx, job.ID(), func(e *namespace.Export) error {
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
func (x *Exporter) probe(ctx context.Context, job *namespace.Export) error {
	_, err := export.FindTree(x.deps.State.View, job.Snapshot, job.Path)
	if err := cmp.Or(err, x.permit(job)); err != nil {
		return err
	}
	target, err := x.openTarget(ctx, job)
	if err != nil {
		return err
	}
	return target.Close()
}

// Stop pauses or removes an export, as state says.
func (x *Exporter) Stop(ctx context.Context, r admin.ExportSpec, state namespace.ExportState) error {
	job, err := parseExport(r)
	if err != nil {
		return &fabric.Error{Op: "export", Code: fabric.Invalid, Err: err}
	}
	return x.Change(ctx, job.ID(), func(e *namespace.Export) error {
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

// List describes the exports.
func (x *Exporter) List() []admin.Export {
	out := []admin.Export{}
	for _, e := range x.Records() {
		if e.State != namespace.ExportRemoved {
			out = append(out, describeExport(&e))
		}
	}
	return out
}

var exportStates = map[namespace.ExportState]string{
	namespace.ExportRunning: admin.ExportRunning, namespace.ExportDone: admin.ExportDone, namespace.ExportPaused: admin.ExportPaused,
}

func describeExport(e *namespace.Export) admin.Export {
	out := admin.Export{
		ID: fmt.Sprintf("%016x", e.ID()), State: exportStates[e.State], Error: e.Error, ExportProgress: e.ExportProgress,
		Path: e.Path, Target: e.Target, Snapshot: e.Snapshot, Verify: e.Verify,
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
