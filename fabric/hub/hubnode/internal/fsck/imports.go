package fsck

import (
	"context"
	"fmt"

	"github.com/spokefs/spokefs/fabric/hub"
	"github.com/spokefs/spokefs/fabric/hub/maintenance"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage"
)

// MaxLostPaths bounds the imported files that fsck names in one namespace.
const MaxLostPaths = 10_000

// examineImports reports the files, also of snapshots, whose content their source no longer has.
func (n Namespace) examineImports(ctx context.Context, note Note) error {
	paths, err := n.Engine.CheckImports(ctx, MaxLostPaths)
	noteLostImports(paths, note)
	return err
}

// examineImportsOffline reports only the changes that an import has seen.
func examineImportsOffline(s hub.State, note Note) {
	v, done := s.View()
	defer done()
	outdated := func(id storage.ObjectID) bool { return namespace.ObjectOutdated(v, id) }
	noteLostImports(namespace.DependentPaths(v, MaxLostPaths, outdated), note)
}

func noteLostImports(paths []string, note Note) {
	for _, p := range paths {
		note(maintenance.Finding{What: fmt.Sprintf("%q depends on an imported object that was changed or deleted at its source", p)})
	}
	if len(paths) == MaxLostPaths {
		note(maintenance.Finding{What: fmt.Sprintf("only the first %d files with a changed source are listed", MaxLostPaths)})
	}
}
