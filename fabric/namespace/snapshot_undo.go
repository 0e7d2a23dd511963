package namespace

import (
	"fmt"
	"regexp"
	"time"
)

// An undo snapshot keeps what a restore replaces. Only its name tells it from a manual one, so it needs no stored form of its own.
const (
	UndoSnapshotLife = 24 * time.Hour
	MaxUndoSnapshots = MaxSnapshots / 4 // a schedule may keep half of all
)

var undoSnapshotName = regexp.MustCompile(`^undo-restore_\d{4}-\d\d-\d\d_\d\d-\d\d-\d\d_[0-9a-f]{8}$`)

// UndoSnapshotName returns the name for an undo snapshot. random tells apart those of one second.
func UndoSnapshotName(now time.Time, random uint32) string {
	return fmt.Sprintf("undo-restore_%s_%08x", now.UTC().Format("2006-01-02_15-04-05"), random)
}

// IsUndoSnapshot reports whether a name is one that UndoSnapshotName returns.
func IsUndoSnapshot(name string) bool { return undoSnapshotName.MatchString(name) }
