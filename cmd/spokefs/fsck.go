package main

import (
	"context"
	"fmt"
	"log/slog"

	"github.com/spokefs/spokefs/cmd/spokefs/node"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/hubnode"
)

type fsckCmd struct {
	target
	Namespace string `arg:"" optional:"" help:"Namespace to check. Default: all."`
	Repair    bool   `help:"Mend what can be mended, and print each repair."`
	Offline   string `type:"existingfile" placeholder:"CONFIG" help:"Check the stopped hub node of this config file."`
}

// Help is shown by --help.
func (fsckCmd) Help() string {
	return `Checks link counts, parents, that all is reachable from the root, sizes, quotas, and the index against
the one in each pack (a GET per pack; 'spokefs scrub' reads the content). Clients go on meanwhile.

Nothing changes without --repair. No repair removes a file: what has lost its name is put into
/lost+found. With several hub nodes check each first: one that alone has problems is to be replaced,
not repaired. The exit status is 1 if a problem is left.`
}

// Run implements the command.
func (c *fsckCmd) Run(ctx context.Context) error {
	found, err := c.check(ctx, admin.Fsck{Namespace: c.Namespace, Repair: c.Repair})
	left := 0
	for _, p := range found {
		if p.Ino != 0 {
			p.What = fmt.Sprintf("inode %#x: %s", uint64(p.Ino), p.What)
		}
		printf("%s: %s\n", p.Namespace, p.What)
		if p.Repaired == "" {
			left++
		} else {
			printLine("  repaired:", p.Repaired)
		}
	}
	if err != nil {
		return err
	}
	if left > 0 {
		return fmt.Errorf("fsck: %d problems", left)
	}
	printLine("clean")
	return nil
}

func (c *fsckCmd) check(ctx context.Context, f admin.Fsck) ([]admin.Problem, error) {
	if c.Offline == "" {
		return c.node().Fsck(ctx, f)
	}
	cfg, err := loadHub(c.Offline)
	if err != nil {
		return nil, err
	}
	return hubnode.FsckOffline(ctx, *cfg.Hub, f, node.Host(logging{LogLevel: slog.LevelError}.logger()))
}
