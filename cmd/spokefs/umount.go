package main

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/cmd/spokefs/setup"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/protocols/fuse/mounts"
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
Makes the directory writable again, also if its mount has already ended.
The node keeps running. A mount in its config file returns at the next reload or start.`
}

// Run implements the command.
func (c *umountCmd) Run(ctx context.Context) error {
	if c.Wait < 0 {
		return fmt.Errorf("--wait must not be negative, got %v", c.Wait)
	}
	if mounts.IsGuarded(c.Dir) {
		return c.done(mounts.Release(c.Dir))
	}
	if c.Wait > 0 {
		if err := awaitPublished(ctx, c.Wait, func() error { return askPublished(c.Dir) }); err != nil {
			return fmt.Errorf("%s stays mounted, because written data may not have reached the hub: %w. "+
				"Try again, or pass --wait=0 and keep the node running", c.Dir, err)
		}
	}
	err := mounts.Unmount(c.Dir, c.Lazy)
	if err == nil {
		releaseOrWarn(c.Dir)
	}
	return c.done(err)
}

func releaseOrWarn(dir string) {
	if err := mounts.Release(dir); err != nil {
		notef("warning: %v", err)
	}
}

// awaitPublished bounds the wait for a call of askPublished, which it runs in a goroutine of its own.
func awaitPublished(ctx context.Context, wait time.Duration, ask func() error) error {
	ctx, cancel := context.WithTimeoutCause(ctx, wait, fmt.Errorf("no answer within %v", wait))
	defer cancel()
	answer := make(chan error, 1)
	go func() { answer <- ask() }()
	select {
	case err := <-answer:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// askPublished asks the mount, so that it needs no access to the node's socket.
func askPublished(dir string) error {
	for {
		switch _, err := unix.Getxattr(dir, fabric.PublishedXattr, nil); err {
		case unix.EINTR:
		case unix.EIO, unix.ENOSPC, unix.EDQUOT:
			return err
		default:
			return nil // other errors are those of a mount that is dead, or not ours
		}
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
