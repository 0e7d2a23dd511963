package node

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/disk"
	"github.com/spokefs/spokefs/storage/folder"
	"github.com/spokefs/spokefs/storage/s3"
)

// boot is CLOCK_BOOTTIME: it goes on while the machine sleeps, as other machines do (1.2).
func boot() fabric.Instant {
	var ts unix.Timespec
	// Raw: it never blocks, and each check of a right asks.
	if _, _, err := unix.RawSyscall(unix.SYS_CLOCK_GETTIME, unix.CLOCK_BOOTTIME, uintptr(unsafe.Pointer(&ts)), 0); err != 0 {
		panic(fmt.Sprintf("node: CLOCK_BOOTTIME: %v", err)) // Linux has it
	}
	_, jump := jumped()
	return fabric.Instant(ts.Nano()).Add(jump)
}

// wallClock is the time of day, which decides nothing.
func wallClock() time.Time {
	jump, _ := jumped()
	return time.Now().Add(jump)
}

// placeOf names the one place where a process that holds a data folder's lock can be: this boot of this
// machine, and the lock's file. Whoever has the lock in the same place knows that the last holder is gone.
func placeOf(path string) (string, error) {
	boot, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return "", err
	}
	var st unix.Stat_t
	if err := unix.Stat(filepath.Join(path, "LOCK"), &st); err != nil {
		return "", fmt.Errorf("lock of %s: %w", path, err)
	}
	return fmt.Sprintf("%s %d:%d", strings.TrimSpace(string(boot)), st.Dev, st.Ino), nil
}

// openBucket opens the bucket of a hub.
func openBucket(ctx context.Context, c config.Bucket) (storage.Bucket, error) {
	if c.Kind == "folder" {
		dir, err := disk.OS(c.Path)
		if err != nil {
			return nil, err
		}
		return folder.New(dir)
	}
	return s3.New(ctx, s3.Config{Endpoint: c.Endpoint, Bucket: c.Bucket, Prefix: c.Prefix, Region: c.Region,
		CredentialsFile: c.Credentials, SSE: c.SSE, SSEKey: c.SSEKey})
}

// openPlain opens the plain text of the bucket of a hub that does not run. It writes nothing.
func openPlain(ctx context.Context, c config.Hub) (storage.Bucket, error) {
	stored, err := openBucket(ctx, c.Bucket)
	if err != nil {
		return nil, err
	}
	return unlockBucket(ctx, c.Encryption, stored)
}
