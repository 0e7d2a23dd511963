package trees

import (
	"context"
	"path"
	"strings"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/fsutil"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/adminop"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/dirtotals"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/serving"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/system"
)

// Quotas implements ops.Node.
func (a Admin) Quotas(ctx context.Context, ns string) ([]admin.Quota, error) {
	s, err := a.hub.Namespace(ctx, "list quotas", ns)
	if err != nil {
		return nil, err
	}
	v, done := s.State.View()
	defer done()
	out := []admin.Quota{}
	for q := range namespace.Quotas(v) {
		if q.Gone {
			continue
		}
		quota := admin.Quota{
			Namespace: ns, Path: QuotaPath(v, q), Bytes: q.Bytes, Inodes: q.Inodes,
			Used: q.Used, UsedInodes: q.UsedInodes, Counting: q.Counting,
		}
		if q.Tree == fabric.RootIno { // the root's quota also counts the trees that have their own
			quota.Used, quota.UsedInodes = namespace.Used(v)
		}
		out = append(out, quota)
	}
	return out, nil
}

// SetQuota limits a directory's tree. At the root of a tenant's namespace, it returns Quota beyond the tenant's limit.
func (a Admin) SetQuota(ctx context.Context, q admin.Quota) error {
	s, release, err := a.hub.Leading(ctx, "set quota", q.Namespace)
	if err != nil {
		return err
	}
	defer release()
	dir, err := s.Directory(q.Path)
	if err != nil {
		return err
	}
	path := cleanPath(q.Path)
	return a.allotter.ChangeQuota(ctx, s, dir, q.Bytes, func() error {
		op := &namespace.SetQuota{Dir: dir, Path: path, Bytes: q.Bytes, Inodes: q.Inodes}
		return adminop.WithOp("quota of "+path, s.Engine.SetQuota(ctx, op))
	})
}

// RemoveQuota implements ops.Node. A path that leads to no directory names the quota that was set at it.
func (a Admin) RemoveQuota(ctx context.Context, q admin.Quota) error {
	s, release, err := a.hub.Leading(ctx, "remove quota", q.Namespace)
	if err != nil {
		return err
	}
	defer release()
	dir, err := s.Directory(q.Path)
	if err != nil {
		if dir = quotaSetAt(s, cleanPath(q.Path)); dir == 0 {
			return err
		}
	}
	return a.allotter.ChangeQuota(ctx, s, dir, 0, func() error { return adminop.WithOp("quota of "+q.Path, s.Engine.DropQuota(ctx, dir)) })
}

func cleanPath(path string) string { return "/" + strings.Join(fsutil.Split(path), "/") }

// quotaSetAt returns the directory of the quota that was set at a path, or 0.
func quotaSetAt(s *serving.Namespace, path string) fabric.Ino {
	v, done := s.State.View()
	defer done()
	for q := range namespace.Quotas(v) {
		if !q.Gone && q.Path == path {
			return q.Tree
		}
	}
	return 0
}

// counted is a directory with the latest count of its namespace.
type counted struct {
	*serving.Namespace
	dir   fabric.Ino
	count *dirtotals.Count // nil until the first has finished
	at    time.Time
}

func (a Admin) counted(ctx context.Context, op string, tree admin.Subtree) (c counted, err error) {
	v, done, err := a.hub.View(ctx, op)
	if err != nil {
		return c, err
	}
	portal, ok := system.GetPortal(v, tree.Portal)
	if done(); !ok {
		return c, &fabric.Error{Op: "portal " + tree.Portal, Code: fabric.NotExist}
	}
	if c.Namespace, err = a.hub.Namespace(ctx, op, portal.Namespace); err != nil {
		return c, err
	}
	if portal.Snapshot != "" { // only the live tree is counted
		return c, nil
	}
	if c.dir, err = c.Directory(path.Join(portal.Path, path.Join("/", tree.Path))); err != nil {
		return c, err
	}
	c.count, c.at = c.Totals.Latest()
	return c, nil
}

func (c *counted) total(dir fabric.Ino) admin.Total {
	if c.count != nil {
		if t, ok := c.count.Of(dir); ok {
			return admin.Total{Bytes: t.Bytes, Files: t.Files, Directories: t.Directories, Counted: c.at.UTC()}
		}
	}
	return admin.Total{}
}

// Totals answers from the latest count of the namespace. A total is zero until a count has included its directory.
func (a Admin) Totals(ctx context.Context, r admin.TotalsRequest) ([]admin.Total, error) {
	c, err := a.counted(ctx, "total", r.Subtree)
	if err != nil {
		return nil, err
	}
	if len(r.Inodes) == 0 {
		r.Inodes = []fabric.Ino{c.dir}
	}
	all := make([]admin.Total, len(r.Inodes))
	for i, dir := range r.Inodes {
		all[i] = c.total(dir)
	}
	return all, nil
}

// Sample implements ops.Node.
func (a Admin) Sample(ctx context.Context, tree admin.Subtree) (admin.Sample, error) {
	c, err := a.counted(ctx, "sample", tree)
	if err != nil {
		return admin.Sample{}, err
	}
	sample := admin.Sample{Namespace: c.Info.Name, Total: c.total(c.dir)}
	if c.count == nil {
		return sample, nil
	}
	points := c.count.Sample(c.State, c.dir, admin.SampleSize)
	v, done := c.State.View()
	defer done()
	for _, p := range points {
		file, ok := namespace.GetPartial(v, p.Ino)
		if !ok || p.Offset >= file.Content.Size {
			continue
		}
		point := admin.Point{Ino: p.Ino, Size: file.Content.Size, Offset: p.Offset}
		if !file.Content.Root.IsZero() {
			point.Root = file.Content.Root.Append(nil)
		}
		sample.Points = append(sample.Points, point)
	}
	return sample, nil
}

// DiskUsage implements ops.Node.
func (a Admin) DiskUsage(ctx context.Context, r admin.DiskUsageRequest) (u admin.DiskUsage, err error) {
	s, err := a.hub.Namespace(ctx, "du", r.Namespace)
	if err != nil {
		return u, err
	}
	top := path.Join("/", r.Path)
	dir, err := s.Directory(top)
	if err != nil {
		return u, err
	}
	var d dirtotals.Division
	err = s.WhileServed(ctx, func(ctx context.Context) (err error) {
		d, err = dirtotals.Divide(ctx, s.State, dir)
		return err
	})
	shares := func(all []dirtotals.Share, in string) []admin.UsageShare {
		out := make([]admin.UsageShare, len(all))
		for i, share := range all {
			out[i] = admin.UsageShare{Name: path.Join(in, share.Name), Bytes: share.Bytes, Files: share.Files}
		}
		return out
	}
	d.Total.Name = top
	return admin.DiskUsage{
		Total: admin.UsageShare(d.Total), Directories: shares(d.Directories, top), Owners: shares(d.Owners, ""), Truncated: d.Truncated,
	}, err
}
