package machine

import (
	"fmt"
	"log/slog"
	"os"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// This file checks the machine before a node starts. What cannot work is refused, and what is risky is logged once.

// The wall clock must be between these times. An earlier time means that the machine has lost its clock, and
// certificates are not valid yet. NFS version 3 cannot represent times after 2106.
var (
	clockFrom = time.Date(2025, 1, 1, 0, 0, 0, 0, time.UTC)
	clockTo   = time.Date(2100, 1, 1, 0, 0, 0, 0, time.UTC)
)

// checkClock refuses a wall clock that cannot be right.
func checkClock(now time.Time) error {
	if now.Before(clockFrom) || now.After(clockTo) {
		return fmt.Errorf("the machine's clock says %s: set it correctly, because file times and certificates depend on it",
			now.UTC().Format(time.RFC3339))
	}
	return nil
}

// unsuitable maps the file systems that a data directory should not be on to the reason.
var unsuitable = map[int64]string{
	unix.TMPFS_MAGIC:      "is in memory (tmpfs): its content will not survive a reboot",
	unix.RAMFS_MAGIC:      "is in memory (ramfs): its content will not survive a reboot",
	unix.NFS_SUPER_MAGIC:  "is on NFS: locks and fsync depend on the server, and a slow server makes the node lose its lease",
	unix.SMB_SUPER_MAGIC:  "is on SMB: fsync depends on the server",
	unix.SMB2_SUPER_MAGIC: "is on SMB: fsync depends on the server",
	unix.FUSE_SUPER_MAGIC: "is on FUSE: it must not be on a mount that this node serves",
}

// Unsuitable says why a data directory should not be on a file system of a type, or returns "".
func Unsuitable(fsType int64) string { return unsuitable[fsType] }

// checkDataDir refuses a data directory that other users can change, and warns about an unsuitable file system.
func checkDataDir(path string, log *slog.Logger) error {
	var st unix.Stat_t
	if err := unix.Stat(path, &st); err != nil {
		return &os.PathError{Op: "stat", Path: path, Err: err}
	}
	if me := uint32(os.Geteuid()); st.Uid != me {
		if me != 0 {
			return fmt.Errorf("%s belongs to user %d, and this process runs as %d", path, st.Uid, me)
		}
		log.Warn("the data directory belongs to another user, who can change its content", "dir", path, "uid", st.Uid)
	}
	if st.Mode&0o022 != 0 {
		return fmt.Errorf("%s can be written by others (mode %o): chmod 700", path, st.Mode&0o777)
	}
	var fs unix.Statfs_t
	if err := unix.Statfs(path, &fs); err != nil {
		return &os.PathError{Op: "statfs", Path: path, Err: err}
	}
	if why := unsuitable[int64(fs.Type)]; why != "" {
		log.Warn("the data directory "+why, "dir", path)
	}
	return nil
}

// warnSwap warns that keys in memory may be swapped to disk. swaps is the path of /proc/swaps.
func warnSwap(swaps string, log *slog.Logger) {
	p, err := os.ReadFile(swaps)
	if err != nil {
		return // the kernel has no swap support
	}
	if areas := strings.Count(strings.TrimSpace(string(p)), "\n"); areas > 0 { // the first line is a header
		log.Warn("swap is on: keys in memory may be written to it; use encrypted swap or none", "areas", areas)
	}
}

// Preflight refuses a machine on which no node can work, and logs what its operator should know.
func Preflight(log *slog.Logger) error {
	warnSwap("/proc/swaps", log)
	return checkClock(time.Now())
}
