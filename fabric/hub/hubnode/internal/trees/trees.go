// Package trees has the admin operations on the content of a namespace.
package trees

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/fsutil"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/adminop"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/allotment"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/internal/notice"
)

// Admin administers what a namespace's own group stores: snapshots, quotas, exports and held files. Any node answers
// questions, but a change returns Unavailable unless this node leads the namespace.
type Admin struct {
	hub      *adminop.Hub
	allotter *allotment.Allotter
}

// NewAdmin returns the operations of a hub. The zero Admin has those of a spoke, which fail.
func NewAdmin(hub *adminop.Hub, allotter *allotment.Allotter) Admin {
	return Admin{hub, allotter}
}

// Snapshots implements ops.Node.
func (a Admin) Snapshots(ctx context.Context, ns string) ([]admin.Snapshot, error) {
	s, err := a.hub.Namespace(ctx, "list snapshots", ns)
	if err != nil {
		return nil, err
	}
	v, done := s.State.View()
	defer done()
	out := []admin.Snapshot{}
	for _, x := range namespace.SnapshotsByAge(v) {
		out = append(out, admin.Snapshot{Namespace: ns, Name: x.Name, Path: x.Path, Taken: x.Taken, Auto: x.Auto})
	}
	return out, nil
}

// TakeSnapshot implements ops.Node. It warns of what the snapshot lacks.
func (a Admin) TakeSnapshot(ctx context.Context, x admin.Snapshot) error {
	s, release, err := a.hub.Leading(ctx, "take snapshot", x.Namespace)
	if err != nil {
		return err
	}
	defer release()
	names := fsutil.Split(x.Path)
	dir, err := s.Directory(x.Path)
	if err != nil {
		return err
	}
	op := &namespace.TakeSnapshot{Name: x.Name, Root: dir, Path: "/" + strings.Join(names, "/")}
	before := writersOf(s)
	switch err = s.Engine.TakeSnapshot(ctx, op, !x.Crash); {
	case err == nil:
		warnOfGaps(ctx, s, before, !x.Crash)
	case errors.Is(err, fabric.Invalid):
		err = fmt.Errorf("%w: its name must be a file name without '/', other than %s", err, fabric.SnapshotDir)
	}
	return adminop.WithOp("snapshot "+x.Name, err)
}

// DropSnapshot implements ops.Node. It warns of the portals that have shown the snapshot.
func (a Admin) DropSnapshot(ctx context.Context, x admin.Snapshot) error {
	s, release, err := a.hub.Leading(ctx, "remove snapshot", x.Namespace)
	if err != nil {
		return err
	}
	defer release()
	if err := s.Engine.DropSnapshot(ctx, x.Name); err != nil {
		return adminop.WithOp("snapshot "+x.Name, err)
	}
	v, done := a.hub.Local()
	defer done()
	var broken []string
	for p := range system.Portals(v) {
		if p.Namespace == x.Namespace && p.Snapshot == x.Name {
			broken = append(broken, p.Name)
		}
	}
	notice.List(ctx, "these portals no longer work", broken)
	return nil
}

// Schedule implements ops.Node.
func (a Admin) Schedule(ctx context.Context, ns string) (admin.Schedule, error) {
	s, err := a.hub.Namespace(ctx, "schedule", ns)
	if err != nil {
		return admin.Schedule{}, err
	}
	v, done := s.State.View()
	defer done()
	return admin.Schedule{Namespace: ns, Tiers: namespace.SnapshotSchedule(v)}, nil
}

// SetSchedule implements ops.Node. It warns of the snapshots that the schedule removes.
func (a Admin) SetSchedule(ctx context.Context, x admin.Schedule) error {
	s, release, err := a.hub.Leading(ctx, "schedule", x.Namespace)
	if err != nil {
		return err
	}
	defer release()
	v, done := s.State.View()
	before := namespace.SnapshotsByAge(v)
	done()
	err = s.Engine.SetSchedule(ctx, x.Tiers)
	if err == nil {
		notice.List(ctx, "the new schedule removes these snapshots", namespace.Unkept(x.Tiers, before, a.hub.Now()))
	}
	if code := fabric.CodeOf(err); code == fabric.Invalid || code == fabric.TooBig {
		return &fabric.Error{Op: "schedule", Code: code, Err: fmt.Errorf(
			"it can have %d periods of at least a minute, which keep at least 1 snapshot each and at most %d together",
			namespace.MaxTiers, namespace.MaxSnapshots/2)}
	}
	return adminop.WithOp("schedule", err)
}

// AcceptLoss releases the held files at and below a path, and returns them. It returns NotExist if there is none.
func (a Admin) AcceptLoss(ctx context.Context, l admin.Loss) (released []admin.Held, err error) {
	s, release, err := a.hub.Leading(ctx, "revoke", l.Namespace)
	if err != nil {
		return nil, err
	}
	defer release()
	v, done := s.State.View()
	all := HeldIn(v)
	done()
	var inos []fabric.Ino
	top := fsutil.Split(l.Path)
	for _, h := range all {
		if path := fsutil.Split(h.Path); len(path) >= len(top) && slices.Equal(path[:len(top)], top) {
			released = append(released, h)
			inos = append(inos, h.Ino)
		}
	}
	if len(inos) == 0 {
		why := errors.New("a lost node's files are held only once its lease has ended; 'spokefs status' at the hub lists them")
		return nil, &fabric.Error{Op: "held file at or below " + l.Path, Code: fabric.NotExist, Err: why}
	}
	return released, s.Engine.AcceptLoss(ctx, inos)
}

// Outcome implements ops.Node.
func (a Admin) Outcome(ctx context.Context, id fabric.OpID) (namespace.Outcome, error) {
	name, from, err := namespace.ParseOpID(id)
	if err != nil {
		return namespace.Outcome{}, err
	}
	s, err := a.hub.Namespace(ctx, "outcome", name)
	if err != nil {
		return namespace.Outcome{}, err
	}
	v, done := s.State.View()
	defer done()
	return namespace.OutcomeOf(v, from), nil
}

// HeldIn lists the held files of a namespace, sorted by path. If there are any, finding their paths scans all directory
// entries.
func HeldIn(v kv.View) (all []admin.Held) {
	inos := map[fabric.Ino]bool{}
	for d := range namespace.DirtyMarks(v) {
		if !d.Held {
			continue
		}
		h := admin.Held{Ino: d.Ino, Node: d.Node, Since: time.Unix(0, int64(d.Since))}
		if d.Hold > 0 {
			h.Until = h.Since.Add(d.Hold)
		}
		all = append(all, h)
		inos[d.Ino] = true
	}
	if len(all) == 0 {
		return nil
	}
	paths := namespace.Paths(v, inos)
	for i := range all {
		all[i].Path = paths[all[i].Ino]
	}
	slices.SortFunc(all, func(a, b admin.Held) int { return strings.Compare(a.Path, b.Path) })
	return all
}

// StartExport implements ops.Node.
func (a Admin) StartExport(ctx context.Context, r admin.ExportRequest) (admin.Export, error) {
	const op = "export"
	s, release, err := a.hub.Leading(ctx, op, r.Namespace)
	if err != nil {
		return admin.Export{}, err
	}
	defer release()
	if err := adminop.CheckPeriod(r.Every); err != nil {
		return admin.Export{}, &fabric.Error{Op: op, Code: fabric.Invalid, Err: err}
	}
	return s.Exporter.Start(ctx, r.ExportSpec)
}

// PauseExport implements ops.Node.
func (a Admin) PauseExport(ctx context.Context, r admin.ExportRequest) error {
	return a.stopExport(ctx, r, namespace.ExportPaused)
}

// RemoveExport implements ops.Node.
func (a Admin) RemoveExport(ctx context.Context, r admin.ExportRequest) error {
	return a.stopExport(ctx, r, namespace.ExportRemoved)
}

func (a Admin) stopExport(ctx context.Context, r admin.ExportRequest, state namespace.ExportState) error {
	s, release, err := a.hub.Leading(ctx, "export", r.Namespace)
	if err != nil {
		return err
	}
	defer release()
	return s.Exporter.Stop(ctx, r.ExportSpec, state)
}

// Exports implements ops.Node.
func (a Admin) Exports(ctx context.Context, ns string) ([]admin.Export, error) {
	s, err := a.hub.Namespace(ctx, "list exports", ns)
	if err != nil {
		return nil, err
	}
	return s.Exporter.List(), nil
}
