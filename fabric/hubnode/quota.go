package hubnode

import (
	"context"
	"strings"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/fsutil"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// Quotas implements admin.Node.
func (a Admin) Quotas(ctx context.Context, ns string) ([]admin.Quota, error) {
	s, err := a.syncedNamespace(ctx, "list quotas", ns)
	if err != nil {
		return nil, err
	}
	v, done := s.group.state.View()
	defer done()
	out := []admin.Quota{}
	for q := range namespace.Quotas(v) {
		if q.Gone {
			continue
		}
		quota := admin.Quota{Namespace: ns, Path: q.Path, Bytes: q.Bytes, Inodes: q.Inodes, Used: q.Used, UsedInodes: q.UsedInodes, Counting: q.Counting}
		if q.Tree == fabric.RootIno { // the root's quota also counts the trees that have their own
			u := namespace.Usage(v, 0)
			quota.Used, quota.UsedInodes = u.Bytes-u.FreeBytes, u.Inodes-u.FreeInodes
		}
		out = append(out, quota)
	}
	return out, nil
}

// SetQuota implements admin.Node.
func (a Admin) SetQuota(ctx context.Context, q admin.Quota) error {
	s, err := a.leadingNamespace(ctx, "set quota", q.Namespace)
	if err != nil {
		return err
	}
	dir, err := s.directory(q.Path)
	if err != nil {
		return err
	}
	path := "/" + strings.Join(fsutil.Split(q.Path), "/")
	return withOp("quota of "+path, s.engine.SetQuota(ctx, &namespace.SetQuota{Dir: dir, Path: path, Bytes: q.Bytes, Inodes: q.Inodes}))
}

// RemoveQuota implements admin.Node.
func (a Admin) RemoveQuota(ctx context.Context, q admin.Quota) error {
	s, err := a.leadingNamespace(ctx, "remove quota", q.Namespace)
	if err != nil {
		return err
	}
	dir, err := s.directory(q.Path)
	if err != nil {
		return err
	}
	return withOp("quota of "+q.Path, s.engine.DropQuota(ctx, dir))
}
