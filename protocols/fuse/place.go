package fuse

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/internal/mountinfo"
)

// Place identifies one mount of spokefs on this machine, even after its process was killed. The directory alone would
// not, since several can be mounted on it.
type Place struct {
	Dir string `json:"dir"`
	Dev string `json:"dev"` // device number as the kernel's table of mounts has it, "0:57"
}

// fsType is the file system's type in the kernel's table of mounts.
const fsType = "fuse.spokefs"

// mountTable is the kernel's table of mounts.
const mountTable = "/proc/self/mountinfo"

// places returns the mounts of spokefs in a mount table, oldest first.
func places(table string) []Place {
	var out []Place
	for _, m := range mountinfo.Parse(table) {
		if m.Type == fsType {
			out = append(out, Place{Dir: m.Dir, Dev: m.Device})
		}
	}
	return out
}

// End aborts and detaches mounts whose process was killed. That fails their requests in flight, which frees the
// callers, including the killed process itself. Mounts that are gone are skipped. End sends no request to any mount, so
// a dead one cannot block it. The caller must know that no process serves them.
func End(dead []Place) error {
	table, err := os.ReadFile(mountTable)
	if err != nil {
		return fmt.Errorf("fuse: %w", err)
	}
	there := places(string(table))
	var errs []error
	for i, p := range slices.Backward(there) {
		if !slices.Contains(dead, p) {
			continue
		}
		abort(p)
		// Unmounting reaches the uppermost mount of a directory, and that must be this one.
		covered := slices.ContainsFunc(there[i+1:], func(q Place) bool { return q.Dir == p.Dir && !slices.Contains(dead, q) })
		if !covered {
			errs = append(errs, detach(p.Dir))
		}
	}
	return errors.Join(errs...)
}

// abort ends a mount's connection through the fusectl file system, if that is mounted.
func abort(p Place) {
	_, minor, _ := strings.Cut(p.Dev, ":")
	f, err := os.OpenFile(filepath.Join("/sys/fs/fuse/connections", minor, "abort"), os.O_WRONLY, 0)
	if err != nil {
		return // a forced unmount by root also aborts it
	}
	defer f.Close()
	f.WriteString("1")
}

// detach takes the uppermost mount of a directory out of the tree, and ends its connection if this is
// root. What is open on it stays so until it is closed.
func detach(dir string) error {
	if os.Geteuid() != 0 {
		if out, err := exec.Command("fusermount3", "-u", "-z", dir).CombinedOutput(); err != nil {
			return fmt.Errorf("fuse: unmount %s: %w: %s", dir, err, out)
		}
		return nil
	}
	if err := unix.Unmount(dir, unix.MNT_FORCE|unix.MNT_DETACH); err != nil {
		return fmt.Errorf("fuse: unmount %s: %w", dir, err)
	}
	return nil
}
