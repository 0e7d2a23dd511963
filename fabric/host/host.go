// Package host declares what a hub or spoke node needs from the machine that it runs on. cmd/spokefs/node provides
// the real machine, and e2e/sim a simulated one. Timers come from package time, which testing/synctest controls.
package host

import (
	"context"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/crypt"
	"github.com/spokefs/spokefs/storage/disk"
	"github.com/spokefs/spokefs/storage/plain"
)

// Host is a node's access to clocks, disks, buckets and the network.
type Host struct {
	// Boot is a monotonic clock that keeps running while the machine is suspended. Leases are measured with it.
	Boot func() fabric.Instant
	// Wall is the clock for file times. Tests make it jump, since no decision may depend on it.
	Wall func() time.Time
	// Now is the clock for tokens, backups and the age of packs.
	Now func() time.Time
	// Rand returns a source of random bytes that is safe for concurrent use. A simulation gives each purpose a
	// stream of its own, so that the order in which goroutines draw does not matter.
	Rand func(purpose string) io.Reader

	// Claim locks a data directory for this process, and creates it if necessary.
	Claim func(path string) (DataDir, error)
	// OpenDir opens any other directory, such as a cache disk, and creates it if necessary.
	OpenDir func(path string) (disk.Dir, error)

	// OpenBucket opens a hub's own bucket, and OpenSource one that is imported. Neither makes a request.
	OpenBucket func(context.Context, config.Bucket) (storage.Bucket, error)
	OpenSource func(context.Context, config.Source) (storage.Source, error)
	// OpenTarget opens a bucket that is exported to. If it is nil, nothing can be exported.
	OpenTarget func(context.Context, config.Bucket) (plain.Store, error)
	// OpenKMS, if not nil, returns the service that has the master keys of config.Encryption.KMSKeys. older has the
	// others, and may be nil.
	OpenKMS func(ctx context.Context, keys []string, older crypt.KMS) (crypt.KMS, error)

	// Listen and Dial make TCP connections.
	Listen func(addr string) (net.Listener, error)
	Dial   Dialer
	// DialOut, if not nil, replaces Dial for a spoke's connections to its hub, which may need a proxy.
	DialOut Dialer
	// Addrs returns the machine's addresses that other machines could dial.
	Addrs func() []netip.Addr

	// Memory is how many bytes the process aims to stay within, and MemoryLimit how many it can get. Either is 0 if it is not known.
	Memory, MemoryLimit int64
	// CPUFull, if not nil, reports whether the process has lately had no CPU time to spare. It is cheap.
	CPUFull func() bool

	// Exit ends the process after a failure that it must not survive, such as a failed fsync.
	Exit func()
	Log  *slog.Logger
}

// Dialer connects to a host:port.
type Dialer = func(ctx context.Context, addr string) (net.Conn, error)

// DataDir is a locked data directory.
type DataDir struct {
	Dir disk.Dir
	// LockID identifies the lock: the same directory since the same boot of the same machine has the same ID, and a
	// copy has another. So a process that finds its own LockID in a file knows that the file's writer is gone.
	LockID string
	Unlock func() error
	// Mark, if not nil, durably makes all releases that lack a cluster version refuse the directory. A node calls it
	// before it stores anything under that version. It is cheap if there is nothing to do.
	Mark func(clusterVersion uint32) error
	// AfterOlderRelease means that the directory's last process is not known to have supported this one's newest cluster version.
	AfterOlderRelease bool
}

// HubDialer returns how a spoke connects to its hub.
func (h Host) HubDialer() Dialer {
	if h.DialOut != nil {
		return h.DialOut
	}
	return h.Dial
}

// RandomBytes returns n bytes from Rand.
func (h Host) RandomBytes(purpose string, n int) []byte {
	p := make([]byte, n)
	if _, err := io.ReadFull(h.Rand(purpose), p); err != nil {
		panic(err) // crypto/rand never fails
	}
	return p
}
