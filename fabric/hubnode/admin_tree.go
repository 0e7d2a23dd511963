package hubnode

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/fsutil"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/internal/base/notice"
	"github.com/spokefs/spokefs/storage"
)

// treeAdmin administers what a namespace's own group stores: snapshots, quotas, imports, exports and held files. Any node answers
// questions, but a change returns Unavailable unless this node leads the namespace.
type treeAdmin struct {
	adminBase
	find     namespaceFinder
	allotter *allotter
	sources  *importSources
}

// Snapshots implements ops.Node.
func (a treeAdmin) Snapshots(ctx context.Context, ns string) ([]admin.Snapshot, error) {
	s, err := a.find.synced(ctx, "list snapshots", ns)
	if err != nil {
		return nil, err
	}
	v, done := s.group.state.View()
	defer done()
	out := []admin.Snapshot{}
	for x := range namespace.Snapshots(v) {
		out = append(out, admin.Snapshot{Namespace: ns, Name: x.Name, Path: x.Path, Taken: x.Taken, Auto: x.Auto})
	}
	slices.SortFunc(out, func(a, b admin.Snapshot) int { return cmp.Compare(a.Taken, b.Taken) })
	return out, nil
}

// TakeSnapshot implements ops.Node.
func (a treeAdmin) TakeSnapshot(ctx context.Context, x admin.Snapshot) error {
	s, release, err := a.find.leading(ctx, "take snapshot", x.Namespace)
	if err != nil {
		return err
	}
	defer release()
	names := fsutil.Split(x.Path)
	dir, err := s.directory(x.Path)
	if err != nil {
		return err
	}
	op := &namespace.TakeSnapshot{Name: x.Name, Root: dir, Path: "/" + strings.Join(names, "/")}
	return withOp("snapshot "+x.Name, s.engine.TakeSnapshot(ctx, op, !x.Crash))
}

// DropSnapshot implements ops.Node. It warns of the portals that have shown the snapshot.
func (a treeAdmin) DropSnapshot(ctx context.Context, x admin.Snapshot) error {
	s, release, err := a.find.leading(ctx, "remove snapshot", x.Namespace)
	if err != nil {
		return err
	}
	defer release()
	if err := s.engine.DropSnapshot(ctx, x.Name); err != nil {
		return withOp("snapshot "+x.Name, err)
	}
	v, done := a.system.state.View()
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
func (a treeAdmin) Schedule(ctx context.Context, ns string) (admin.Schedule, error) {
	s, err := a.find.synced(ctx, "schedule", ns)
	if err != nil {
		return admin.Schedule{}, err
	}
	v, done := s.group.state.View()
	defer done()
	return admin.Schedule{Namespace: ns, Tiers: namespace.SnapshotSchedule(v)}, nil
}

// SetSchedule implements ops.Node.
func (a treeAdmin) SetSchedule(ctx context.Context, x admin.Schedule) error {
	s, release, err := a.find.leading(ctx, "schedule", x.Namespace)
	if err != nil {
		return err
	}
	defer release()
	err = s.engine.SetSchedule(ctx, x.Tiers)
	if code := fabric.CodeOf(err); code == fabric.Invalid || code == fabric.TooBig {
		return &fabric.Error{Op: "schedule", Code: code, Err: fmt.Errorf(
			"it can have %d periods of at least a minute, which keep at least 1 snapshot each and at most %d together",
			namespace.MaxTiers, namespace.MaxSnapshots/2)}
	}
	return withOp("schedule", err)
}

// Import starts or pauses an import. It refuses a prefix that overlaps the hub's own objects.
func (a treeAdmin) Import(ctx context.Context, r admin.ImportRequest) error {
	s, release, err := a.find.leading(ctx, "import", r.Namespace)
	if err != nil {
		return err
	}
	defer release()
	what := fmt.Sprintf("import of %s to /%s", storage.SourceLocation(r.Spec.Bucket, r.Spec.Prefix), r.Spec.Path)
	switch {
	case r.Finish:
		return withOp(what, a.finishImport(ctx, s, &r))
	case r.Pause:
		return withOp(what, s.engine.PauseImport(ctx, r.Spec.ID()))
	case overlaps(&a.cfg, &r.Spec):
		return &fabric.Error{Op: what, Code: fabric.Invalid, Err: errors.New("the prefix contains the hub's own objects")}
	}
	return withOp(what, a.startImport(ctx, s, &r))
}

// Imports implements ops.Node.
func (a treeAdmin) Imports(ctx context.Context, ns string) ([]namespace.Import, error) {
	s, err := a.find.synced(ctx, "list imports", ns)
	if err != nil {
		return nil, err
	}
	all := s.engine.Imports()
	for i := range all {
		if src, ok := a.sources.opened(all[i].Bucket); ok {
			all[i].Archived = src.archived(all[i].Prefix)
		}
	}
	return all, nil
}

// AcceptLoss releases the held files at and below a path, and returns them. It returns NotExist if there is none.
func (a treeAdmin) AcceptLoss(ctx context.Context, l admin.Loss) (released []admin.Held, err error) {
	s, release, err := a.find.leading(ctx, "revoke", l.Namespace)
	if err != nil {
		return nil, err
	}
	defer release()
	v, done := s.group.state.View()
	all := heldIn(v)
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
		return nil, &fabric.Error{Op: "held file at or below " + l.Path, Code: fabric.NotExist}
	}
	return released, s.engine.AcceptLoss(ctx, inos)
}

// Outcome implements ops.Node.
func (a treeAdmin) Outcome(ctx context.Context, id fabric.OpID) (namespace.Outcome, error) {
	name, from, err := namespace.ParseOpID(id)
	if err != nil {
		return namespace.Outcome{}, err
	}
	s, err := a.find.synced(ctx, "outcome", name)
	if err != nil {
		return namespace.Outcome{}, err
	}
	v, done := s.group.state.View()
	defer done()
	return namespace.OutcomeOf(v, from), nil
}
