package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/internal/notice"
	"github.com/spokefs/spokefs/internal/plural"
)

type namespaceRemove struct {
	target
	output
	Name      string `arg:"" help:"The namespace."`
	Force     bool   `help:"Also remove the portals that export it. Without this flag, the command refuses while there are any."`
	WithFiles bool   `help:"Also remove its files and snapshots. Without this flag or --purge, the command refuses if there are any files."`
	Purge     bool   `help:"Also delete its objects from the bucket, and have every spoke confirm that it has deleted its copies. No backup can bring it back then."`
}

// Help is shown by --help.
func (namespaceRemove) Help() string {
	return `Every hub node stops the namespace and deletes its metadata. Its sessions end, writes that spokes have not published
are discarded, and the grants and roles in it are removed. The name can be used again.

Without --purge its objects stay in the bucket, under the prefix that is printed, and restoring the hub from an earlier
backup brings the namespace back. Nothing deletes them later: once they are not needed, delete that prefix yourself.`
}

// Run implements the command.
func (c *namespaceRemove) Run(ctx context.Context) error {
	if c.WithFiles || c.Purge {
		c.noteSnapshots(ctx)
	}
	r, err := c.node().RemoveNamespace(ctx, admin.NamespaceRemoval{Name: c.Name, Force: c.Force, WithFiles: c.WithFiles, Purge: c.Purge})
	switch {
	case errors.Is(err, fabric.NotEmpty):
		return fmt.Errorf("%w with --force", err)
	case errors.Is(err, fabric.Precondition):
		return fmt.Errorf("%w; to remove them too, add --with-files", err)
	case err != nil:
		return err
	}
	fate := "stay in"
	if r.Purged {
		fate = "were deleted from"
	}
	return c.show(r, func() {
		printf("removed namespace %s; its %d objects (%s) under %s %s the bucket\n", c.Name, r.Objects, size(r.Bytes), r.Prefix, fate)
		if r.Purging > 0 {
			printf("copies are being deleted at %s; 'spokefs residency show %s' says which have confirmed\n",
				plural.Count(r.Purging, "spoke"), c.Name)
			if who, _ := c.identity(ctx); who.Tenant != "" {
				notef("ask the hub's administrator to run that, because your roles in %s have ended with it", c.Name)
			}
		}
	})
}

// noteSnapshots names the snapshots that go with the namespace. One that does not answer can still be removed.
func (c *namespaceRemove) noteSnapshots(ctx context.Context) {
	listing, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	all, _ := c.node().Snapshots(listing, c.Name)
	notice.List(ctx, "removing the namespace removes these snapshots", each(all, func(s admin.Snapshot) string { return s.Name }))
}
