package sim

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"time"

	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/host"
	"github.com/spokefs/spokefs/fabric/hub/consensus"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/disk"
)

// host returns a simulated machine for one process. It has no network: wan carries the calls between nodes.
func (w *world) host(name string, c *clock, dir disk.Dir, run int) host.Host {
	return host.Host{
		Boot: c.Boot, Wall: c.Wall, Now: c.Wall,
		Rand: func(purpose string) io.Reader {
			return newStream(w.seed^digest(fmt.Append(nil, name, run, purpose, time.Since(w.start))), 0)
		},
		Claim: func(string) (host.DataDir, error) {
			return host.DataDir{Dir: dir, LockID: name, Unlock: func() error { return nil }}, nil
		},
		OpenBucket: func(context.Context, config.Bucket) (storage.Bucket, error) { return w.hubs.bucket, nil },
		Listen:     func(string) (net.Listener, error) { return consensus.Alone(), nil },
		Dial:       func(context.Context, string) (net.Conn, error) { return nil, errors.ErrUnsupported },
		Addrs:      func() []netip.Addr { return nil },
		Exit:       func() { w.fail("%s has exited", name) },
		Log:        w.slog(name),
	}
}
