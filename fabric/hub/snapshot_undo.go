package hub

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
)

func (n *Namespace) undoSnapshots() (all []namespace.Snapshot) {
	n.view(func(v kv.View) { all = slices.Collect(namespace.Snapshots(v)) })
	return slices.DeleteFunc(all, func(s namespace.Snapshot) bool { return !namespace.IsUndoSnapshot(s.Name) })
}

// checkUndoRoom keeps undo snapshots from crowding out others. It drops none, since each may have the only copy of some work.
func (n *Namespace) checkUndoRoom(name string) error {
	if !namespace.IsUndoSnapshot(name) || len(n.undoSnapshots()) < namespace.MaxUndoSnapshots {
		return nil
	}
	return &fabric.Error{Op: "undo snapshot", Code: fabric.TooBig, Err: fmt.Errorf(
		"earlier restores have left %d; remove some, and restore directories instead of single files", namespace.MaxUndoSnapshots)}
}

// overdueSnapshots has the time since which the wall clock has said that each undo snapshot is too old.
type overdueSnapshots map[string]fabric.Instant

// after returns the watch after another look at the snapshots, and those that have been overdue for clockDoubt.
func (o overdueSnapshots) after(all []namespace.Snapshot, wall fabric.Time, now fabric.Instant) (next overdueSnapshots, expired []string) {
	next = overdueSnapshots{}
	for _, s := range all {
		if time.Duration(wall-s.Taken) < namespace.UndoSnapshotLife {
			continue
		}
		since, known := o[s.Name]
		if !known {
			since = now
		}
		next[s.Name] = since
		if now.Sub(since) >= clockDoubt {
			expired = append(expired, s.Name)
		}
	}
	return next, expired
}

func (n *Namespace) expireUndoSnapshots(ctx context.Context, overdue *overdueSnapshots) (err error) {
	var expired []string
	*overdue, expired = overdue.after(n.undoSnapshots(), fabric.Time(n.deps.Wall().UnixNano()), n.deps.Boot())
	for _, name := range expired {
		err = errors.Join(err, n.DropSnapshot(ctx, name))
	}
	return err
}
