package restore

import (
	"fmt"
	"log/slog"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/datadir"
	"github.com/spokefs/spokefs/fabric/hub/state"
	"github.com/spokefs/spokefs/fabric/system"
)

// Removing a snapshot ends access through its portals. A restore brings the snapshot back, which may be its purpose, so
// this file keeps only those portals closed.

// neverTaken is a SnapshotTaken that no snapshot has. Such a portal shows nothing until its snapshot is named again.
const neverTaken fabric.Time = 1

// changesForRemovedSnapshot returns a change for each portal that showed a snapshot.
func (l *Log) changesForRemovedSnapshot(namespace, snapshot string) (all []settingChange) {
	v, done := l.System.Local()
	defer done()
	for p := range system.Portals(v) {
		if p.Namespace == namespace && p.Snapshot == snapshot && p.SnapshotTaken != neverTaken {
			all = append(all, settingChange{Ino: p.SnapshotRoot, SnapshotTaken: p.SnapshotTaken})
		}
	}
	return all
}

// closeSnapshotPortals applies those changes to the restored state of the system group.
func (a Changes) closeSnapshotPortals(m *state.Machine, log *slog.Logger) error {
	v, done := m.View()
	defer done()
	for p := range system.Portals(v) {
		closes := func(c settingChange) bool { return c.Ino == p.SnapshotRoot && c.SnapshotTaken == p.SnapshotTaken }
		if p.Snapshot == "" || !slices.ContainsFunc(a.settings, closes) {
			continue
		}
		p.SnapshotTaken = neverTaken
		if err := datadir.ApplyOffline(m, system.Command{SetPortal: &p}); err != nil {
			return fmt.Errorf("close portal %s: %w", p.Name, err)
		}
		log.Info("a portal stays closed, because its snapshot was removed after the backup", "portal", p.Name, "snapshot", p.Snapshot)
	}
	return nil
}
