package admin

import (
	"time"

	"github.com/spokefs/spokefs/fabric/namespace"
)

// ExportSpec says what is exported, where to and how. Path and Target identify an export of a namespace.
type ExportSpec struct {
	Path   string `json:"path"`   // default "/"
	Target string `json:"target"` // s3://, gs:// or az:// with a bucket and a prefix, or the absolute path of a directory
	// Snapshot names the snapshot to export. Without it, each run takes its own.
	Snapshot string `json:"snapshot,omitempty"`
	// Every is the time from the end of a run to the next. 0 ends the schedule, and nil keeps it.
	Every *time.Duration `json:"every_ns,omitempty"`
	// Verify makes this run read every object back, and replace those that differ.
	Verify bool `json:"verify,omitempty"`
}

// ExportRequest names an export of a namespace.
type ExportRequest struct {
	Namespace string `json:"namespace"`
	ExportSpec
}

// Export is an export and the progress of its last run.
type Export struct {
	ID string `json:"id"`
	ExportSpec
	State    string    `json:"state"`             // ExportRunning, ExportDone or ExportPaused
	Taken    time.Time `json:"taken,omitzero"`    // of the snapshot or backup that the run copies
	Finished time.Time `json:"finished,omitzero"` // when a run last came to its end
	Error    string    `json:"error,omitempty"`   // of the last attempt; the hub retries
	namespace.ExportProgress
}

// The states of an Export.
const (
	ExportRunning = "running"
	ExportDone    = "done"
	ExportPaused  = "paused"
)
