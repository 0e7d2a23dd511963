package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/protocols/fuse/mounts"
)

// umountHelperName is the name under which umount(8) runs this program, through a link in /sbin.
const umountHelperName = "umount." + mounts.Type

const (
	// umountWait is the default of 'spokefs umount --wait'.
	umountWait = 10 * time.Minute
	// quietWait is how long the helper waits before it says why.
	quietWait = 3 * time.Second
)

// umountHelper waits for the upload, and then has umount(8) do the rest, which knows who may unmount what. It returns
// the exit status that umount(8) expects.
func umountHelper(ctx context.Context, args []string) int {
	const badUsage, failed = 1, 32
	r, err := mounts.ParseUnmountArgs(args)
	if err != nil {
		printError(err)
		return badUsage
	}
	shutdown := mounts.ShuttingDown() // the spoke's own stop then waits, and knows when to give up
	if !r.Hurried && !shutdown && !isReadOnlyMount(r) {
		if err := awaitAloud(ctx, r); err != nil {
			printError(fmt.Errorf("%s stays mounted, because written data may not have reached the hub: %w. "+
				"Try again, or pass -l and keep the node running", r.Dir, err))
			return failed
		}
	}
	if err := plainUmount(r).Run(); err != nil {
		if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.Exited() {
			return exit.ExitCode()
		}
		printError(err)
		return failed
	}
	if !shutdown && r.Namespace == "" {
		releaseOrWarn(r.Dir)
	}
	return 0
}

func isReadOnlyMount(r mounts.UnmountRequest) bool {
	if r.Namespace != "" {
		return false
	}
	table, _ := mounts.Read() // without it, the helper waits
	e, _ := table.At(r.Dir)
	return strings.HasPrefix(e.Options, "ro,")
}

func awaitAloud(ctx context.Context, r mounts.UnmountRequest) error {
	explain := time.AfterFunc(quietWait, func() {
		notef("waiting until the hub has what was written to %s; umount -l does not wait", r.Dir)
	})
	defer explain.Stop()
	return awaitPublished(ctx, umountWait, func() error {
		if r.Namespace != "" {
			if err := enterForGood(r.Namespace); err != nil {
				return fmt.Errorf("enter %s: %w", r.Namespace, err)
			}
		}
		return askPublished(r.Dir)
	})
}

// enterForGood moves the calling goroutine into a mount namespace. Its thread ends with it.
func enterForGood(namespace string) error {
	runtime.LockOSThread()
	f, err := os.Open(namespace)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := unix.Unshare(unix.CLONE_FS); err != nil {
		return err
	}
	return unix.Setns(int(f.Fd()), unix.CLONE_NEWNS)
}

func plainUmount(r mounts.UnmountRequest) *exec.Cmd {
	cmd := exec.Command(mounts.SystemProgram("umount"), r.Flags...)
	if os.Getuid() == 0 { // -c spares a mount that hangs a stat, but is only for root
		cmd.Args = append(cmd.Args, "-c")
	}
	cmd.Args = append(cmd.Args, r.Dir)
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	return cmd
}
