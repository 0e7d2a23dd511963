package admin

import (
	"context"
	"time"

	"github.com/spokefs/spokefs/fabric/namespace"
)

// Importer has a hub's operations for importing other buckets.
type Importer interface {
	// Import starts, resumes or pauses an import. The hub does the work in the background.
	Import(ctx context.Context, r ImportRequest) error
	// Imports returns the progress of a namespace's imports.
	Imports(ctx context.Context, ns string) ([]namespace.Import, error)
}

// ImportRequest names an import of a namespace.
type ImportRequest struct {
	Namespace string               `json:"namespace"`
	Spec      namespace.ImportSpec `json:"spec"`
	Pause     bool                 `json:"pause"`
	// Every is the time from the start of one run to the next. 0 ends the schedule, and nil keeps it.
	Every *time.Duration `json:"every_ns,omitempty"`
	// Metadata takes owners, modes, times and links from the objects' metadata. Default: only if an export wrote them.
	Metadata *bool `json:"metadata,omitempty"`
	// Exclude replaces the patterns of the names and paths to pass over. nil keeps them.
	Exclude *[]string `json:"exclude,omitempty"`
	// Finish starts no run. It ends the import if the last run has found nothing new, and nothing depends on the source.
	Finish bool `json:"finish,omitempty"`
	// Force lets Finish give up what was not imported or is lost, and keep migrated files that the source has deleted.
	Force bool `json:"force,omitempty"`
	// RenamedTo starts no run. It makes the import continue in the directory of that path, which has the form of Spec.Path.
	// It fails with NotExist unless the import's files are there.
	RenamedTo string `json:"renamed_to,omitempty"`
}
