package hubnode

import (
	"context"
	"fmt"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/hub"
	"github.com/spokefs/spokefs/fabric/hub/maintenance"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage"
)

// maxLostPaths bounds the imported files that fsck names in one namespace.
const maxLostPaths = 10_000

// examineImports reports the files, also of snapshots, whose content their source no longer has.
func (s *served) examineImports(ctx context.Context, note func(...maintenance.Finding)) error {
	paths, err := s.engine.CheckImports(ctx, maxLostPaths)
	noteLostImports(paths, note)
	return err
}

// examineImportsOffline reports only the changes that an import has seen.
func examineImportsOffline(s hub.State, note func(...maintenance.Finding)) {
	v, done := s.View()
	defer done()
	outdated := func(id storage.ObjectID) bool { return namespace.ObjectOutdated(v, id) }
	noteLostImports(namespace.DependentPaths(v, maxLostPaths, outdated), note)
}

func noteLostImports(paths []string, note func(...maintenance.Finding)) {
	for _, p := range paths {
		note(maintenance.Finding{What: fmt.Sprintf("%q depends on an imported object that was changed or deleted at its source", p)})
	}
	if len(paths) == maxLostPaths {
		note(maintenance.Finding{What: fmt.Sprintf("only the first %d files with a changed source are listed", maxLostPaths)})
	}
}

// countLostImports adds to a status the files that have lost their source, unless it shows the failure of a run.
func countLostImports(engine *hub.Namespace, counts *admin.HubCounts) {
	if paths := engine.LostImports(); len(paths) > 0 && counts.FailingImports == 0 {
		counts.FailingImports++
		counts.ImportProblem = fmt.Sprintf("files such as %q depend on a source that has changed; 'spokefs fsck' lists them", paths)
	}
}
