package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/spokefs/spokefs/cmd/spokefs/node"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/hub/hubnode"
	"github.com/spokefs/spokefs/internal/plural"
)

type fsckCmd struct {
	target
	output
	Namespace string `arg:"" optional:"" help:"The namespace to check, or any path in it. Default: all."`
	Repair    bool   `help:"Repair what can be repaired, and print each repair."`
	Offline   string `type:"existingfile" placeholder:"CONFIG" help:"Check the stopped hub node of this config file."`
}

// Help is shown by --help.
func (fsckCmd) Help() string {
	return `Checks link counts, parents, reachability from the root, sizes and quotas, and compares the index with that of each
pack (one GET per pack; 'spokefs scrub' reads the content). Clients can keep working meanwhile.

It also compares the hub's nodes with each other, and names one that must be replaced.

Nothing changes without --repair. A repair never removes a file: one without a name is moved to /lost+found.
The exit status is 1 if a problem remains.`
}

// Run implements the command.
func (c *fsckCmd) Run(ctx context.Context) error {
	bar := startBar("checking")
	found, err := c.check(ctx, admin.Fsck{Namespace: c.Namespace, Repair: c.Repair})
	if bar.Stop(); err != nil && len(found) == 0 {
		return err
	}
	left := 0
	for _, p := range found {
		if p.Repaired == "" {
			left++
		}
	}
	if err == nil && left > 0 {
		err = fmt.Errorf("fsck: %s", plural.Count(left, "problem"))
	}
	return errors.Join(err, c.show(object{"clean": err == nil, "problems": orEmpty(found)}, func() {
		for _, p := range found {
			if p.Ino != 0 {
				p.What = fmt.Sprintf("inode %#x: %s", uint64(p.Ino), p.What)
			}
			printf("%s: %s\n", cmp.Or(p.Namespace, "the hub"), p.What)
			if p.Repaired != "" {
				printLine("  repaired:", p.Repaired)
			}
		}
		if err == nil {
			printLine("clean")
		}
	}))
}

func (c *fsckCmd) check(ctx context.Context, f admin.Fsck) ([]admin.Problem, error) {
	if f.Namespace != "" {
		name, err := c.namespaceToCheck(ctx)
		if err != nil {
			return nil, err
		}
		f.Namespace = name
	}
	if c.Offline == "" {
		return c.node().Fsck(ctx, f)
	}
	cfg, err := loadHub(c.Offline)
	if err != nil {
		return nil, err
	}
	return hubnode.FsckOffline(ctx, *cfg.Hub, f, node.Host(logging{LogLevel: slog.LevelError}.logger()))
}

// namespaceToCheck resolves the argument. No name means all.
func (c *fsckCmd) namespaceToCheck(ctx context.Context) (string, error) {
	if !c.Repair {
		return c.namespaceAround(ctx, c.Namespace, offline)
	}
	p, err := c.resolve(ctx, c.Namespace, inNamespace|offline)
	if err != nil {
		return "", err
	}
	return p.portal, p.checkWhole()
}
