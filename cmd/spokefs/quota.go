package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
)

type quotaCmd struct {
	Set    quotaSet    `cmd:"" help:"Limit the size of a namespace or a directory tree."`
	List   quotaList   `cmd:"" help:"List a namespace's quotas and their usage."`
	Remove quotaRemove `cmd:"" help:"Remove a quota."`
}

// quotaPath is the argument that names a quota's directory.
type quotaPath struct {
	target
	Path string `arg:"" optional:"" default:"/" help:"NAMESPACE:/PATH, NAMESPACE, or a path on a mount."`
}

func (l quotaPath) quota(ctx context.Context) (admin.Quota, error) {
	p, err := l.resolve(ctx, l.Path, inNamespace)
	return admin.Quota{Namespace: p.portal, Path: p.path}, err
}

type quotaSet struct {
	output
	quotaPath
	Bytes *config.Size `help:"Maximum size of the data, such as 500GiB; 0B for no limit." placeholder:"SIZE"`
	Files *int64       `help:"Maximum number of files and directories; 0 for no limit." placeholder:"N"`
}

// Help is shown by --help.
func (quotaSet) Help() string { return "A limit that is not given stays." }

// Run implements the command.
func (c *quotaSet) Run(ctx context.Context) error {
	q, err := c.quota(ctx)
	if err != nil {
		return err
	}
	all, err := c.node().Quotas(ctx, q.Namespace)
	if err != nil {
		return err
	}
	if i := slices.IndexFunc(all, func(old admin.Quota) bool { return old.Path == path.Join("/", q.Path) }); i >= 0 {
		q.Bytes, q.Inodes = all[i].Bytes, all[i].Inodes
	}
	if q.Inodes = *cmp.Or(c.Files, &q.Inodes); c.Bytes != nil {
		q.Bytes = c.Bytes.Bytes
	}
	if c.Bytes == nil && c.Files == nil || q.Bytes == 0 && q.Inodes == 0 {
		return errors.New("a quota needs a limit in --bytes or --files; to have none, use 'spokefs quota remove'")
	}
	return c.done(c.node().SetQuota(ctx, q))
}

type quotaList struct {
	namespaceArg
	output
}

// Run implements the command.
func (c *quotaList) Run(ctx context.Context) error {
	if err := c.resolveNamespace(ctx); err != nil {
		return err
	}
	all, err := c.node().Quotas(ctx, c.Namespace)
	if err != nil {
		return err
	}
	of := func(n int64, text string) string {
		if n == 0 {
			return "-"
		}
		return text
	}
	rows := [][]string{{"PATH", "USED", "OF", "FILES", "OF"}}
	for _, q := range all {
		rows = append(rows, []string{
			q.Path, size(q.Used), of(q.Bytes, size(q.Bytes)), fmt.Sprint(q.UsedInodes), of(q.Inodes, fmt.Sprint(q.Inodes)),
		})
	}
	return c.show(all, func() { table(rows) })
}

type quotaRemove struct {
	output
	quotaPath
}

// Run implements the command.
func (c *quotaRemove) Run(ctx context.Context) error {
	q, err := c.quota(ctx)
	if err != nil {
		return err
	}
	return c.done(c.node().RemoveQuota(ctx, q))
}
