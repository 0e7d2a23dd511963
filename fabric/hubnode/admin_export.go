package hubnode

import (
	"context"
	"fmt"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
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
	s, release, err := a.find.leading(ctx, op, r.Namespace)
	if err != nil {
		return admin.Export{}, err
	}
	defer release()
	if err := checkPeriod(r.Every); err != nil {
		return admin.Export{}, &fabric.Error{Op: op, Code: fabric.Invalid, Err: err}
	}
	return s.exporter.Start(ctx, r.ExportSpec)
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
	s, release, err := a.find.leading(ctx, "export", r.Namespace)
	if err != nil {
		return err
	}
	defer release()
	return s.exporter.Stop(ctx, r.ExportSpec, state)
}

// Exports implements ops.Node.
func (a treeAdmin) Exports(ctx context.Context, ns string) ([]admin.Export, error) {
	s, err := a.find.synced(ctx, "list exports", ns)
	if err != nil {
		return nil, err
	}
	return s.exporter.List(), nil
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
		if i.Error != "" && !i.Paused {
			counts.FailingImports++
			counts.ImportProblem = fmt.Sprintf("%s to /%s: %s", storage.SourceLocation(i.Bucket, i.Prefix), i.Path, i.Error)
		}
	}
}
