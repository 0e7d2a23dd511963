package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/internal/plural"
	"github.com/spokefs/spokefs/internal/retry"
)

type rmCmd struct {
	target
	output
	Recursive bool   `short:"r" help:"Remove a directory with all that is in it."`
	Path      string `arg:"" help:"What to remove, as PORTAL:/PATH or a path on a mount."`
}

// Help is shown by --help.
func (*rmCmd) Help() string {
	return `Run it at the hub, or after 'spokefs login', so that no file costs a round trip. It removes as root, and follows no
symbolic link. Ctrl-C stops it, and the same command removes the rest.`
}

// Run implements the command.
func (c *rmCmd) Run(ctx context.Context) error {
	p, err := c.resolve(ctx, c.Path, inPortal)
	if err != nil {
		return err
	}
	typed := c.Path
	if _, qualified := parsePortalPath(typed); qualified {
		_, typed, _ = strings.Cut(typed, ":")
	}
	if path.Base(typed) == "." || slices.Contains(strings.Split(typed, "/"), "..") {
		return fmt.Errorf("refusing to remove %s: name it without '.' and '..'", c.Path)
	}
	if p.path == "/" {
		return errors.New("the root of a portal cannot be removed")
	}
	node := c.node()
	found, err := node.ListPage(ctx, p.portal, path.Dir(p.path), path.Base(p.path), 1)
	switch {
	case err != nil:
		return err
	case len(found) == 0 || found[0].Name != path.Base(p.path):
		return &fabric.Error{Op: "remove " + c.Path, Code: fabric.NotExist}
	case p.local != "" && !hasMtime(p.local, found[0].Attr.Mtime): // the hub may be a restored copy of the mount's
		return fmt.Errorf("%s differs from %s at the node that was asked; if you mean the latter, name it so", c.Path, p)
	case found[0].Attr.Type == fabric.TypeDir && !c.Recursive:
		return fmt.Errorf("%s is a directory: pass -r to remove it with all that is in it", c.Path)
	}
	removing, ended := context.WithCancel(ctx)
	result := make(chan error, 1)
	go func() {
		defer ended()
		result <- node.RemoveTree(ctx, admin.TreeRemoval{Portal: p.portal, Path: p.path})
	}()
	showFilesLeft(removing, node, p)
	if err := <-result; err != nil {
		return err
	}
	return c.show(object{"removed": c.Path}, func() {})
}

func hasMtime(name string, mtime fabric.Time) bool {
	info, err := os.Lstat(name)
	return err == nil && info.ModTime().UnixNano() == int64(mtime)
}

// showFilesLeft shows the progress of a removal until ctx ends, if the node is one that can count a tree.
func showFilesLeft(ctx context.Context, node *admin.Client, p portalPath) {
	portals, _ := node.Portals(ctx)
	i := slices.IndexFunc(portals, func(x system.Portal) bool { return x.Name == p.portal })
	if i < 0 {
		return
	}
	tree := admin.DiskUsageRequest{Namespace: portals[i].Namespace, Path: path.Join("/", portals[i].Path, p.path)}
	bar := startBar("rm")
	defer bar.Stop()
	for total := int64(0); ctx.Err() == nil; {
		began := time.Now()
		if left, err := node.DiskUsage(ctx, tree); err == nil {
			total = max(total, left.Total.Files)
			bar.Set(total-left.Total.Files, total, plural.Count(left.Total.Files, "file")+" to go")
		}
		retry.Sleep(ctx, max(time.Second, 4*time.Since(began))) // counting walks the tree
	}
}
