package csi

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/spokefs/spokefs/protocols/fuse/mounts"
)

// resolve returns a mount point's path as the kernel lists it. It does not look at the mount point itself.
func resolve(field, path string) (string, error) {
	if err := required(field, path); err != nil {
		return "", err
	}
	if path = filepath.Clean(path); !filepath.IsAbs(path) || path == "/" || strings.ContainsRune(path, 0) {
		return "", invalid("%s must be the absolute path of a mount point; got %.200q", field, path)
	}
	parent, err := filepath.EvalSymlinks(filepath.Dir(path))
	if errors.Is(err, fs.ErrNotExist) {
		return path, nil
	}
	return filepath.Join(parent, filepath.Base(path)), err
}

// mountOn returns the uppermost mount on a directory, or nil. It refuses a mount that is not of spokefs.
func mountOn(dir string) (*mounts.Bind, error) {
	stack, err := mounts.Stack(dir)
	if len(stack) == 0 {
		return nil, err
	}
	if stack[0].Type != mounts.Type {
		return nil, status.Errorf(codes.FailedPrecondition, "%s is a mount of type %s, not of spokefs", dir, stack[0].Type)
	}
	return &stack[0], nil
}

func portalOf(m *mounts.Bind) string { return strings.TrimPrefix(m.Source, mounts.SourcePrefix) }

// detachAll takes the mounts of spokefs off a directory, whatever the state of their server.
func detachAll(ctx context.Context, dir string) error {
	for {
		stack, err := mounts.Stack(dir)
		if len(stack) == 0 {
			return err
		}
		if _, err := mountOn(dir); err != nil {
			return err
		}
		if err := detach(ctx, dir, len(stack)); err != nil {
			return fmt.Errorf("unmount %s: %w", dir, err)
		}
	}
}

// detach removes the uppermost of depth mounts. It watches the table instead of waiting for the system call: for the
// last mount of a file system, that goes on to write back mapped pages, and so waits for the server.
func detach(ctx context.Context, dir string, depth int) error {
	done := make(chan error, 1)
	go func() { done <- unix.Unmount(dir, unix.MNT_DETACH|unix.UMOUNT_NOFOLLOW) }()
	for {
		var err error
		select {
		case err = <-done:
			if err == nil {
				return nil
			}
		case <-ctx.Done():
			err = ctx.Err()
		case <-time.After(100 * time.Millisecond):
		}
		if stack, unreadable := mounts.Stack(dir); unreadable == nil && len(stack) < depth {
			return nil
		}
		if err != nil {
			return err
		}
	}
}

// openBeneath opens a directory of a mount for use as the source of a bind. It follows no symbolic link and enters no
// other mount, so it cannot return another tree, not even if the mount has just gone.
func openBeneath(m *mounts.Bind, path []string) (*os.File, error) {
	const flags = unix.O_PATH | unix.O_DIRECTORY | unix.O_NOFOLLOW | unix.O_CLOEXEC
	fd, err := unix.Open(m.Dir, flags, 0)
	for i := 0; i < len(path) && err == nil; i++ {
		parent := fd
		err = retryInterrupted(func() (err error) {
			fd, err = unix.Openat(parent, path[i], flags, 0)
			return err
		})
		unix.Close(parent)
	}
	if err != nil {
		return nil, err
	}
	dir := os.NewFile(uintptr(fd), filepath.Join(m.Dir, filepath.Join(path...)))
	st, err := statFresh(dir)
	if err == nil && fmt.Sprint(st.Dev_major, ":", st.Dev_minor) != m.Device {
		err = unix.EXDEV
	}
	if err != nil {
		dir.Close()
		return nil, err
	}
	return dir, nil
}

// statFresh asks the server. A plain stat may be answered from the kernel's cache even if the server is dead.
func statFresh(f *os.File) (st unix.Statx_t, err error) {
	err = retryInterrupted(func() error {
		return unix.Statx(int(f.Fd()), "", unix.AT_EMPTY_PATH|unix.AT_STATX_FORCE_SYNC, unix.STATX_BASIC_STATS, &st)
	})
	return st, err
}

func retryInterrupted(call func() error) error {
	for {
		if err := call(); err != unix.EINTR {
			return err
		}
	}
}

// isDead reports whether an error means that a mount will never work again: its server is gone, or its root is.
func isDead(err error) bool {
	return errors.Is(err, unix.ENOTCONN) || errors.Is(err, unix.ECONNABORTED) || errors.Is(err, unix.ESTALE)
}

const remountReadOnly = unix.MS_REMOUNT | unix.MS_RDONLY | unix.MS_NOSUID | unix.MS_NODEV

// isReadOnly reports whether a mount's file system is read-only, and not only that mount of it.
func isReadOnly(m *mounts.Bind) bool { return strings.HasPrefix(m.Options+",", "ro,") }

func procPath(f *os.File) string { return fmt.Sprint("/proc/self/fd/", f.Fd()) }

// bind mounts an open directory on target. It sends no request to the directory's server.
func bind(dir *os.File, target string, readOnly bool) error {
	err := bindAtOnce(dir, target, readOnly, 0)
	if errors.Is(err, unix.ENOSYS) {
		return bindAndRemount(dir, target, readOnly)
	}
	return err
}

// moveBeneath is MOVE_MOUNT_BENEATH, which needs Linux 6.5.
const moveBeneath = 0x200

// rebind replaces the mount on target. Where the kernel can, it puts the new mount beneath the old one first: a container
// that started between the two would write to the node's own disk.
func rebind(ctx context.Context, dir *os.File, target string, readOnly bool) error {
	if bindAtOnce(dir, target, readOnly, moveBeneath) != nil {
		if err := detachAll(ctx, target); err != nil {
			return err
		}
		return bind(dir, target, readOnly)
	}
	stack, err := mounts.Stack(target)
	if err != nil {
		return err
	}
	return detach(ctx, target, len(stack))
}

// bindAtOnce sets the flags before the mount appears, so that its copies in other mount namespaces have them too. It
// needs Linux 5.12.
func bindAtOnce(dir *os.File, target string, readOnly bool, moveFlags int) error {
	tree, err := unix.OpenTree(int(dir.Fd()), "", unix.OPEN_TREE_CLONE|unix.OPEN_TREE_CLOEXEC|unix.AT_EMPTY_PATH)
	if err != nil {
		return err
	}
	defer unix.Close(tree)
	attr := unix.MountAttr{Attr_set: unix.MOUNT_ATTR_NOSUID | unix.MOUNT_ATTR_NODEV}
	if readOnly {
		attr.Attr_set |= unix.MOUNT_ATTR_RDONLY
	}
	if err := unix.MountSetattr(tree, "", unix.AT_EMPTY_PATH, &attr); err != nil {
		return err
	}
	return unix.MoveMount(tree, "", unix.AT_FDCWD, target, unix.MOVE_MOUNT_F_EMPTY_PATH|moveFlags)
}

// bindAndRemount is for older kernels. A remount does not propagate to other mount namespaces, so there a container
// depends on its runtime to make the mount read-only.
func bindAndRemount(dir *os.File, target string, readOnly bool) error {
	if err := unix.Mount(procPath(dir), target, "", unix.MS_BIND, ""); err != nil || !readOnly {
		return err
	}
	if err := unix.Mount("", target, "", unix.MS_BIND|remountReadOnly, ""); err != nil {
		return errors.Join(err, unix.Unmount(target, unix.MNT_DETACH|unix.UMOUNT_NOFOLLOW))
	}
	return nil
}
