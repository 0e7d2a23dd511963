package main

import (
	"context"
	"fmt"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
)

type quotaCmd struct {
	Set    quotaSet    `cmd:"" help:"Limit what a namespace, or a directory and all below it, may hold."`
	List   quotaList   `cmd:"" help:"List the quotas of a namespace, and what is used of them."`
	Remove quotaRemove `cmd:"" help:"End a limit."`
}

// limited is a directory of a namespace, as an operator names it.
type limited struct {
	Path string `arg:"" help:"NAMESPACE for all of it, or NAMESPACE:/path."`
}

func (l limited) quota() admin.Quota {
	if p, ok := parsePlace(l.Path); ok {
		return admin.Quota{Namespace: p.portal, Path: p.path}
	}
	return admin.Quota{Namespace: l.Path, Path: "/"}
}

type quotaSet struct {
	target
	limited
	Bytes string `help:"Most bytes of data, such as 500GiB."`
	Files int64  `help:"Most files and directories."`
}

// Run implements the command.
func (c *quotaSet) Run(ctx context.Context) error {
	q := c.quota()
	var size config.Size
	if c.Bytes != "" {
		if err := size.UnmarshalText([]byte(c.Bytes)); err != nil {
			return fmt.Errorf("--bytes: %w", err)
		}
	}
	if q.Bytes, q.Inodes = size.Bytes, c.Files; q.Bytes == 0 && q.Inodes == 0 {
		return fmt.Errorf("say --bytes, --files or both")
	}
	return c.node().SetQuota(ctx, q)
}

type quotaList struct {
	target
	Namespace string `arg:""`
}

// Run implements the command.
func (c *quotaList) Run(ctx context.Context) error {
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
		rows = append(rows, []string{q.Path, size(q.Used), of(q.Bytes, size(q.Bytes)), fmt.Sprint(q.UsedInodes), of(q.Inodes, fmt.Sprint(q.Inodes))})
	}
	table(rows)
	return nil
}

type quotaRemove struct {
	target
	limited
}

// Run implements the command.
func (c *quotaRemove) Run(ctx context.Context) error { return c.node().RemoveQuota(ctx, c.quota()) }
