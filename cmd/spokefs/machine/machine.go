// Package machine is the host.Host of a real Linux machine. It also checks the machine before a node starts, and
// takes over the data directory and the mounts of a killed process.
package machine

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"golang.org/x/net/http/httpproxy"

	"github.com/spokefs/spokefs/cmd/spokefs/machine/internal/awskms"
	"github.com/spokefs/spokefs/cmd/spokefs/machine/internal/bootclock"
	"github.com/spokefs/spokefs/cmd/spokefs/machine/internal/proxydial"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/host"
	"github.com/spokefs/spokefs/storage/crypt"
	"github.com/spokefs/spokefs/storage/disk"
)

// Host returns this machine.
func Host(log *slog.Logger) host.Host {
	return host.Host{
		Boot: boot, Wall: wallClock, Now: time.Now,
		Rand:  func(string) io.Reader { return rand.Reader },
		Claim: func(path string) (host.DataDir, error) { return claim(path, log) }, OpenDir: disk.OS,
		OpenBucket: openBucket, OpenSource: openSource, OpenTarget: openTarget, OpenKMS: openKMS,
		Listen: func(addr string) (net.Listener, error) { return net.Listen("tcp", addr) },
		Dial:   dial, DialOut: proxydial.New(httpproxy.FromEnvironment(), dial),
		Addrs: machineAddrs, Memory: memory(), MemoryLimit: memoryLimit(), CPUFull: newCPUGauge(),
		Exit: func() { os.Exit(1) },
		Log:  log,
	}
}

func dial(ctx context.Context, addr string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "tcp", addr)
}

func openKMS(ctx context.Context, keys []string, older crypt.KMS) (crypt.KMS, error) {
	return awskms.New(ctx, keys, older)
}

// boot is the clock of leases. It keeps running while this machine is suspended, as other machines' clocks do.
func boot() fabric.Instant {
	_, jump := clockOffsets()
	return fabric.Instant(bootclock.Now()).Add(jump)
}

// wallClock returns the time of day for file times.
func wallClock() time.Time {
	jump, _ := clockOffsets()
	return time.Now().Add(jump)
}

// lockID returns host.DataDir.LockID: the machine's boot ID, and the device and inode of the lock file.
func lockID(path string) (string, error) {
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

// machineAddrs returns the addresses of this machine that other machines could dial.
func machineAddrs() (all []netip.Addr) {
	list, _ := net.InterfaceAddrs()
	for _, a := range list {
		if p, err := netip.ParsePrefix(a.String()); err == nil && p.Addr().IsGlobalUnicast() {
			all = append(all, p.Addr())
		}
	}
	return all
}
