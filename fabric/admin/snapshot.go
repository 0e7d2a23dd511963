package admin

import (
	"context"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// Snapshot is one snapshot of a namespace.
type Snapshot struct {
	Namespace string      `json:"namespace"`
	Name      string      `json:"name"`
	Path      string      `json:"path"` // of the directory that it shows
	Taken     fabric.Time `json:"taken,omitempty"`
	Auto      bool        `json:"auto,omitempty"` // made by the schedule
	// Crash asks for a crash-consistent snapshot, which does not wait for the spokes' unpublished writes.
	Crash bool `json:"crash,omitempty"`
}

// Schedule says when a namespace's snapshots are taken, and which are kept.
type Schedule struct {
	Namespace string           `json:"namespace"`
	Tiers     []namespace.Tier `json:"tiers"`
}

// DefaultSchedule returns the schedule that commands and the REST API give a new namespace: hourly snapshots for a day.
func DefaultSchedule(ns string) Schedule {
	return Schedule{Namespace: ns, Tiers: []namespace.Tier{{Every: time.Hour, Keep: 24}}}
}

// Version is one version of a file or directory. One without snapshots exists only in the live tree.
type Version struct {
	Snapshots []string    `json:"snapshots"` // that have it, oldest first
	Attr      fabric.Attr `json:"attr"`
}

// Restore copies a file or tree out of a snapshot.
type Restore struct {
	Portal   string `json:"portal"`
	Path     string `json:"path"`
	Snapshot string `json:"snapshot"`
	To       string `json:"to"` // path in the portal; existing files are replaced one by one
	// WithAccess also brings back owners and modes that let in somebody who has been shut out since.
	WithAccess bool `json:"with_access,omitempty"`
}

// RestorePreview is what a Restore would replace.
type RestorePreview struct {
	Exists   bool     `json:"exists"`          // the destination does
	Replaced int      `json:"replaced"`        // paths that differ from the snapshot's
	Paths    []string `json:"paths,omitempty"` // the first few of those, in the portal
}

// SnapshotListing asks for a page of a directory as a snapshot has it.
type SnapshotListing struct {
	Portal   string `json:"portal"`
	Path     string `json:"path"`
	Snapshot string `json:"snapshot"`
	From     []byte `json:"from,omitempty"` // the first name, which need not be UTF-8
	Limit    int    `json:"limit"`
}

// Snapshots has the operations on snapshots. A spoke supports only History and Restore.
type Snapshots interface {
	Snapshots(ctx context.Context, ns string) ([]Snapshot, error)
	TakeSnapshot(ctx context.Context, s Snapshot) error
	DropSnapshot(ctx context.Context, s Snapshot) error
	Schedule(ctx context.Context, ns string) (Schedule, error)
	SetSchedule(ctx context.Context, s Schedule) error
	// History lists the versions of a path in a portal, oldest first.
	History(ctx context.Context, portal, path string) ([]Version, error)
	// Restore copies no data: the new files share the snapshot's content. If the destination has files, it first takes a
	// snapshot that lasts a day, and names it in a warning.
	Restore(ctx context.Context, r Restore) error
}
