// Package mounts reads the kernel's table of mounts, unmounts portals, guards their mount points, and parses the
// arguments that mount(8) and umount(8) give to their helpers. Only NFSPortalAt and AskOrigin send requests to a mount,
// so a dead or hung one blocks nothing else.
package mounts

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

// Type is the file system type of a mounted portal.
const Type = "fuse.spokefs"

// Entry is one mount.
type Entry struct {
	Device  string `json:"device"` // major:minor
	Dir     string `json:"dir"`
	Type    string `json:"type"`
	Source  string `json:"source"`
	Options string `json:"options"` // of the file system
}

// Table lists mounts, oldest first.
type Table []Entry

// Read returns the mounts that this process sees.
func Read() (Table, error) {
	text, err := os.ReadFile("/proc/self/mountinfo")
	return Parse(string(text)), err
}

// Parse parses the format of /proc/self/mountinfo.
func Parse(text string) (t Table) {
	for _, m := range mountinfo.Parse(text) {
		t = append(t, entryOf(m))
	}
	return t
}

func entryOf(m mountinfo.Mount) Entry {
	return Entry{Device: m.Device, Dir: m.Dir, Type: m.Type, Source: m.Source, Options: m.Options}
}

// At returns the uppermost mount on a directory, which may be named through symbolic links.
func (t Table) At(dir string) (Entry, bool) {
	const maxLinks = 40
	for range maxLinks {
		abs, err := filepath.Abs(dir)
		if err != nil {
			break
		}
		parent, err := filepath.EvalSymlinks(filepath.Dir(abs))
		if err != nil {
			break
		}
		dir = filepath.Join(parent, filepath.Base(abs))
		for _, e := range slices.Backward(t) {
			if e.Dir == dir {
				return e, true
			}
		}
		if dir, err = os.Readlink(dir); err != nil {
			break
		}
		if !filepath.IsAbs(dir) {
			dir = filepath.Join(parent, dir)
		}
	}
	return Entry{}, false
}

// Unmount unmounts the portal on a directory. A mount that is in use is refused, unless lazy is set: then it leaves the
// directory at once, and ends with its last open file.
func Unmount(dir string, lazy bool) error {
	table, err := Read()
	if err != nil {
		return err
	}
	e, ok := table.At(dir)
	switch {
	case !ok:
		return fmt.Errorf("nothing is mounted on %s", dir)
	case e.Type != Type:
		return fmt.Errorf("%s is a mount of type %s, not of spokefs: use umount", dir, e.Type)
	}
	flags, args := unix.UMOUNT_NOFOLLOW, []string{"-u"}
	if lazy {
		flags, args = flags|unix.MNT_DETACH, append(args, "-z")
	}
	if os.Geteuid() != 0 {
		if out, err := exec.Command("fusermount3", append(args, e.Dir)...).CombinedOutput(); err != nil {
			return fmt.Errorf("unmount %s: %w: %s", dir, err, strings.TrimSpace(string(out)))
		}
		return nil
	}
	if err := unix.Unmount(e.Dir, flags); errors.Is(err, unix.EBUSY) {
		return fmt.Errorf("%s is in use: stop the programs that 'fuser -vm %[1]s' lists, or pass --lazy", dir)
	} else if err != nil {
		return fmt.Errorf("unmount %s: %w", dir, err)
	}
	return nil
}
