package hubnode

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/fsutil"
	"github.com/spokefs/spokefs/fabric/namespace"
)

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
	s, err := a.find.leading(ctx, "take snapshot", x.Namespace)
	if err != nil {
		return err
	}
	names := fsutil.Split(x.Path)
	dir, err := s.directory(x.Path)
	if err != nil {
		return err
	}
	op := &namespace.TakeSnapshot{Name: x.Name, Root: dir, Path: "/" + strings.Join(names, "/")}
	return withOp("snapshot "+x.Name, s.engine.TakeSnapshot(ctx, op, !x.Crash))
}

// DropSnapshot implements ops.Node.
func (a treeAdmin) DropSnapshot(ctx context.Context, x admin.Snapshot) error {
	s, err := a.find.leading(ctx, "remove snapshot", x.Namespace)
	if err != nil {
		return err
	}
	return withOp("snapshot "+x.Name, s.engine.DropSnapshot(ctx, x.Name))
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
	s, err := a.find.leading(ctx, "schedule", x.Namespace)
	if err != nil {
		return err
	}
	return withOp("schedule", s.engine.SetSchedule(ctx, x.Tiers))
}
