package hubnode

import (
	"context"
	"strings"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/fsutil"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// Quotas implements ops.Node.
func (a treeAdmin) Quotas(ctx context.Context, ns string) ([]admin.Quota, error) {
	s, err := a.find.synced(ctx, "list quotas", ns)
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
		quota := admin.Quota{
			Namespace: ns, Path: q.Path, Bytes: q.Bytes, Inodes: q.Inodes, Used: q.Used, UsedInodes: q.UsedInodes, Counting: q.Counting,
		}
		if q.Tree == fabric.RootIno { // the root's quota also counts the trees that have their own
			quota.Used, quota.UsedInodes = namespace.Used(v)
		}
		out = append(out, quota)
	}
	return out, nil
}

// SetQuota limits a directory's tree. At the root of a tenant's namespace, it returns Quota beyond the tenant's limit.
func (a treeAdmin) SetQuota(ctx context.Context, q admin.Quota) error {
	s, release, err := a.find.leading(ctx, "set quota", q.Namespace)
	if err != nil {
		return err
	}
	defer release()
	dir, err := s.directory(q.Path)
	if err != nil {
		return err
	}
	path := cleanPath(q.Path)
	return a.allotter.changeQuota(ctx, s, dir, q.Bytes, func() error {
		return withOp("quota of "+path, s.engine.SetQuota(ctx, &namespace.SetQuota{Dir: dir, Path: path, Bytes: q.Bytes, Inodes: q.Inodes}))
	})
}

// RemoveQuota implements ops.Node.
func (a treeAdmin) RemoveQuota(ctx context.Context, q admin.Quota) error {
	s, release, err := a.find.leading(ctx, "remove quota", q.Namespace)
	if err != nil {
		return err
	}
	defer release()
	dir, err := s.directory(q.Path)
	if tree, ok := s.quotaTree(dir, cleanPath(q.Path)); ok {
		dir = tree
	} else if err != nil {
		return err
	}
	return a.allotter.changeQuota(ctx, s, dir, 0, func() error { return withOp("quota of "+q.Path, s.engine.DropQuota(ctx, dir)) })
}

func cleanPath(path string) string { return "/" + strings.Join(fsutil.Split(path), "/") }

// quotaTree finds the quota of a directory, or else the one that is listed under its path. That one's directory has been
// renamed.
func (s *served) quotaTree(dir fabric.Ino, path string) (tree fabric.Ino, ok bool) {
	v, done := s.group.state.View()
	defer done()
	for q := range namespace.Quotas(v) {
		switch {
		case q.Gone:
		case q.Tree == dir:
			return dir, true
		case q.Path == path:
			tree, ok = q.Tree, true
		}
	}
	return tree, ok
}
