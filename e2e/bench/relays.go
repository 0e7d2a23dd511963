package bench

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"sync/atomic"

	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/fabric/wire"
)

// relays forwards local ports to servers over one link, shaped like a spoke's.
type relays struct {
	dial      wire.DialFunc
	listeners []net.Listener
	carried   atomic.Int64 // bytes in both directions
}

func newRelays(link string) (*relays, error) {
	shape, err := wire.ParseShape(link)
	var d net.Dialer
	return &relays{dial: shape.Dialer(func(ctx context.Context, addr string) (net.Conn, error) {
		return d.DialContext(ctx, "tcp", addr)
	})}, err
}

// to returns an address at which a server is reached over the link.
func (r *relays) to(ctx context.Context, server string) (string, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	r.listeners = append(r.listeners, l)
	go func() {
		for near, err := l.Accept(); err == nil; near, err = l.Accept() {
			go r.forward(ctx, near, server)
		}
	}()
	return l.Addr().String(), nil
}

func (r *relays) forward(ctx context.Context, near net.Conn, server string) {
	defer near.Close()
	far, err := r.dial(ctx, server)
	if err != nil {
		return
	}
	go func() {
		io.Copy(far, io.TeeReader(near, r))
		far.Close()
	}()
	io.Copy(near, io.TeeReader(far, r))
}

// Write counts bytes that are about to be forwarded.
func (r *relays) Write(p []byte) (int, error) {
	r.carried.Add(int64(len(p)))
	return len(p), nil
}

func (r *relays) close() {
	for _, l := range r.listeners {
		l.Close()
	}
}

// withMount runs a program that mounts dir, and calls f once marker has appeared there.
func (b *bench) withMount(ctx context.Context, name, dir, marker string, f func() error, program string, args ...string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	n, err := b.start(name, nil, []string{"AWS_CA_BUNDLE=", "AWS_EC2_METADATA_DISABLED=true"}, program, args...)
	if err != nil {
		return err
	}
	if err = n.appears(ctx, filepath.Join(dir, marker)); err == nil {
		err = f()
	}
	// MNT_FORCE fails the open requests. JuiceFS makes some of its own mount, and could not be killed while it waits for one.
	unix.Unmount(dir, unix.MNT_FORCE|unix.MNT_DETACH)
	return errors.Join(err, n.kill())
}
