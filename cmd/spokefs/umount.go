package main

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/internal/host/mounts"
	"github.com/spokefs/spokefs/internal/setup"
)

type umountCmd struct {
	output
	Dir  string `arg:"" placeholder:"DIR" help:"The mount point."`
	Lazy bool   `short:"l" help:"Unmount even if it is in use. Open files keep working until they are closed."`
}

// Help is shown by --help.
func (umountCmd) Help() string {
	return `Also removes a dead mount, which fails with "Transport endpoint is not connected". The node keeps running, and
goes on sending written data to the hub. A mount in its config file returns at the next reload or start.`
}

// Run implements the command.
func (c *umountCmd) Run() error { return c.done(mounts.Unmount(c.Dir, c.Lazy)) }

// helperName is the name under which mount(8) runs this program, through a link in /sbin.
const helperName = "mount." + mounts.Type

// mountHelper mounts an entry of /etc/fstab, and returns the exit status that mount(8) expects.
func mountHelper(ctx context.Context, args []string) int {
	const badUsage, mountFailed = 1, 32
	r, err := mounts.ParseHelperArgs(args)
	if err != nil {
		printError(err)
		return badUsage
	}
	if err := mountThroughNode(ctx, r); err != nil {
		printError(err)
		return mountFailed
	}
	return 0
}

func mountThroughNode(ctx context.Context, r mounts.Request) error {
	data := cmp.Or(r.Data, setup.DefaultLayout(setup.Spoke).Data)
	waiting, cancel := context.WithTimeout(ctx, r.Wait)
	defer cancel()
	if err := setup.AwaitNode(waiting, data, func() bool { return true }); err != nil {
		return fmt.Errorf("the spoke did not serve within %v: %w", r.Wait, err)
	}
	dir, err := filepath.Abs(r.Dir)
	if err != nil || r.Fake {
		return err
	}
	node := admin.Dial(socketOf(data))
	status, err := node.Status(ctx)
	if err != nil {
		return err
	}
	for _, e := range status.Endpoints {
		if e.Protocol == "fuse" && e.Address == dir && isMounted(dir) {
			return fmt.Errorf("%s is already mounted on %s", e.Note, dir)
		}
	}
	return node.Mount(ctx, admin.Mount{Portal: r.Portal, Dir: dir, NoOpen: r.NoOpen, Passthrough: r.Passthrough.Bytes})
}

// isMounted asks the kernel, because the node learns of an unmount a moment later.
func isMounted(dir string) bool {
	table, _ := mounts.Read() // if it cannot be read, the node's attempt to mount will say why
	e, ok := table.At(dir)
	return ok && e.Type == mounts.Type
}
