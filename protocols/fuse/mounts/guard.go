package mounts

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"

	"golang.org/x/sys/unix"
)

const (
	// guardedMode lets nobody in. Its sticky bit tells a guard from an operator's own chmod or chattr, which must stay.
	guardedMode = unix.S_ISVTX
	// modeXattr has the mode that a guarded directory had before, in octal.
	modeXattr = "user.spokefs.mode"
	// privateMode is for a released directory whose file system could not store its mode.
	privateMode = 0o700
	// immutable is FS_IMMUTABLE_FL.
	immutable = 0x10
)

// errCovered means that a portal hides the mount point, or that the mount point is a directory of a portal, which other
// sites use.
var errCovered = errors.New("the directory is on a mount of spokefs")

// ErrRootCanWrite means that a guard stops everybody but root.
var ErrRootCanWrite = errors.New("cannot make the directory immutable, so root can write to it")

// Point is a local directory that portals are mounted on. It stays that directory while a mount covers it.
type Point struct{ fd int }

// OpenPoint opens a mount point. It sends no request to a mount on it.
func OpenPoint(dir string) (Point, error) {
	abs, err := filepath.Abs(dir)
	if err != nil {
		return Point{}, err
	}
	if err := checkUncovered(abs); err != nil { // a lookup below a mount could wait for its server
		return Point{}, err
	}
	fd, err := unix.Open(abs, unix.O_PATH|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	if err != nil {
		return Point{}, &os.PathError{Op: "open", Path: dir, Err: err}
	}
	p := Point{fd}
	real, err := os.Readlink(p.path())
	if err == nil {
		err = checkUncovered(real)
	}
	if err != nil {
		p.Close()
		return Point{}, err
	}
	return p, nil
}

func checkUncovered(abs string) error {
	table, err := os.ReadFile("/proc/self/mountinfo")
	if m, _ := mountOf(string(table), abs); m.Type == Type {
		return errCovered
	}
	return err
}

// Close leaves the directory as it is.
func (p Point) Close() { unix.Close(p.fd) }

func (p Point) path() string { return "/proc/self/fd/" + strconv.Itoa(p.fd) }

func (p Point) mode() (uint32, error) {
	var st unix.Stat_t
	err := unix.Fstat(p.fd, &st)
	return st.Mode &^ unix.S_IFMT, err
}

// Guarded reports whether any process has guarded the directory.
func (p Point) Guarded() bool {
	mode, err := p.mode()
	return err == nil && mode == guardedMode
}

// Guard keeps programs from writing to the directory until Release, also across a reboot. Root can still mount on it.
// A directory that is immutable or on a read-only file system needs no guard, and gets none.
func (p Point) Guard() error {
	mode, err := p.mode()
	if err != nil {
		return err
	}
	if err := unix.Access(p.path(), unix.W_OK); err == unix.EROFS || p.isImmutable() {
		return nil
	}
	if mode != guardedMode {
		unix.Setxattr(p.path(), modeXattr, strconv.AppendUint(nil, uint64(mode), 8), 0) // Release can do without
		if err := unix.Chmod(p.path(), guardedMode); err != nil {
			return fmt.Errorf("chmod: %w", err)
		}
	}
	if os.Geteuid() != 0 { // only this user can use the mount
		return nil
	}
	if err := p.setImmutable(true); err != nil {
		return fmt.Errorf("%w: %w", ErrRootCanWrite, err)
	}
	return nil
}

// Release undoes Guard. It leaves any other directory alone.
func (p Point) Release() error {
	if !p.Guarded() {
		return nil
	}
	if err := p.setImmutable(false); err != nil && p.isImmutable() {
		return fmt.Errorf("chattr -i: %w", err)
	}
	if err := unix.Chmod(p.path(), privateMode); err != nil { // the owner could not read the attribute otherwise
		return fmt.Errorf("chmod: %w", err)
	}
	var text [8]byte
	n, err := unix.Getxattr(p.path(), modeXattr, text[:])
	if err != nil {
		return nil
	}
	mode, err := strconv.ParseUint(string(text[:n]), 8, 12)
	if err != nil {
		return fmt.Errorf("%s: %w", modeXattr, err)
	}
	unix.Removexattr(p.path(), modeXattr) // the next Guard replaces it anyway
	return unix.Chmod(p.path(), uint32(mode))
}

func (p Point) isImmutable() bool {
	var st unix.Statx_t
	return unix.Statx(p.fd, "", unix.AT_EMPTY_PATH, 0, &st) == nil && st.Attributes&unix.STATX_ATTR_IMMUTABLE != 0
}

func (p Point) setImmutable(on bool) error {
	fd, err := unix.Open(p.path(), unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	flags, err := unix.IoctlGetUint32(fd, unix.FS_IOC_GETFLAGS)
	if err != nil {
		return err
	}
	if flags &^= immutable; on {
		flags |= immutable
	}
	return unix.IoctlSetPointerInt(fd, unix.FS_IOC_SETFLAGS, int(flags))
}

// IsGuarded reports whether a path leads to a guarded directory, and not to a mount on it.
func IsGuarded(dir string) bool {
	p, err := OpenPoint(dir)
	if err != nil {
		return false
	}
	defer p.Close()
	return p.Guarded()
}

// Release releases a mount point, unless it is gone or another portal is still mounted on it.
func Release(dir string) error {
	p, err := OpenPoint(dir)
	if err != nil {
		return nil
	}
	defer p.Close()
	if err := p.Release(); err != nil {
		return fmt.Errorf("%s stays unwritable: %w", dir, err)
	}
	return nil
}
