package main

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/internal/host/mounts"
	"github.com/spokefs/spokefs/internal/setup"
)

type umountCmd struct {
	output
	Dir  string        `arg:"" placeholder:"DIR" help:"The mount point."`
	Lazy bool          `short:"l" help:"Unmount even if it is in use. Open files keep working until they are closed."`
	Wait time.Duration `default:"10m" help:"How long to wait for written data to reach the hub. With 0 it does not wait."`
}

// Help is shown by --help.
func (umountCmd) Help() string {
	return `First waits until the hub has what the node has written to the portal's namespace. While the hub is unreachable, that
waits even if nothing was written. Also removes a dead mount, which fails with "Transport endpoint is not connected".
The node keeps running. A mount in its config file returns at the next reload or start.`
}

// Run implements the command.
func (c *umountCmd) Run(ctx context.Context) error {
	if c.Wait < 0 {
		return fmt.Errorf("--wait must not be negative, got %v", c.Wait)
	}
	if c.Wait > 0 {
		if err := c.awaitPublished(ctx); err != nil {
			return fmt.Errorf("%s stays mounted, because written data may not have reached the hub: %w. "+
				"Try again, or pass --wait=0 and keep the node running", c.Dir, err)
		}
	}
	return c.done(mounts.Unmount(c.Dir, c.Lazy))
}

// awaitPublished asks the mount, so that it needs no access to the node's socket.
func (c *umountCmd) awaitPublished(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, c.Wait)
	defer cancel()
	answer := make(chan error, 1)
	go func() {
		_, err := unix.Getxattr(c.Dir, fabric.PublishedXattr, nil)
		for err == unix.EINTR {
			_, err = unix.Getxattr(c.Dir, fabric.PublishedXattr, nil)
		}
		answer <- err
	}()
	select {
	case err := <-answer:
		if err == unix.EIO || err == unix.ENOSPC || err == unix.EDQUOT {
			return err
		}
		return nil // other errors are those of a mount that is dead, or not ours
	case <-ctx.Done():
		return fmt.Errorf("no answer within %v", c.Wait)
	}
}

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
	m := admin.Mount{Portal: r.Portal, Dir: dir, ReadOnly: r.ReadOnly, NoOpen: r.NoOpen, Passthrough: r.Passthrough.Bytes, Stream: r.Stream}
	return mountAt(ctx, node, m)
}

// isMounted asks the kernel, because the node learns of an unmount a moment later.
func isMounted(dir string) bool {
	table, _ := mounts.Read() // if it cannot be read, the node's attempt to mount will say why
	e, ok := table.At(dir)
	return ok && e.Type == mounts.Type
}
