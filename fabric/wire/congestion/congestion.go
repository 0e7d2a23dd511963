// Package congestion chooses TCP's congestion control for the connections between a spoke and its hub.
// See docs/internals/link.md.
package congestion

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"
)

// Preferred is the algorithm that replaces a loss-based default.
const Preferred = "bbr"

// LossBased reports whether an algorithm is one of Linux's usual defaults, which slow down at each lost packet.
func LossBased(algorithm string) bool { return algorithm == "cubic" || algorithm == "reno" }

// choose returns the algorithm for a socket that has the machine's default. An unusual default is the operator's choice.
func choose(configured, present string) string {
	if LossBased(present) {
		present = Preferred
	}
	return cmp.Or(configured, present)
}

// Control sets the algorithm of sockets. If the kernel refuses, they keep the machine's default, and that is logged once.
type Control struct {
	configured string
	log        *slog.Logger
	logged     sync.Once
}

// New returns a Control for the configured algorithm, which may be empty.
func New(configured string, log *slog.Logger) *Control {
	return &Control{configured: configured, log: log}
}

// Dialer connects to a host:port.
type Dialer = func(ctx context.Context, addr string) (net.Conn, error)

// Dialer returns a dialer that sets the algorithm of each connection.
func (c *Control) Dialer(dial Dialer) Dialer {
	return func(ctx context.Context, addr string) (net.Conn, error) {
		conn, err := dial(ctx, addr)
		socket := conn
		if proxied, ok := conn.(*tls.Conn); ok {
			socket = proxied.NetConn()
		}
		if tcp, ok := socket.(*net.TCPConn); ok {
			c.apply(tcp)
		}
		return conn, err
	}
}

// SetListener sets the algorithm of the connections that a listener will accept.
func (c *Control) SetListener(l net.Listener) {
	if tcp, ok := l.(*net.TCPListener); ok {
		c.apply(tcp)
	}
}

func (c *Control) apply(socket syscall.Conn) {
	raw, err := socket.SyscallConn()
	if err != nil {
		return // it is closed, which its user will find
	}
	raw.Control(func(fd uintptr) { err = set(int(fd), c.configured) })
	if err == nil {
		return
	}
	level := slog.LevelWarn
	if c.configured == "" {
		level = slog.LevelInfo
	}
	c.logged.Do(func() {
		c.log.Log(context.Background(), level, "links keep the machine's congestion control", "err", err)
	})
}

func set(fd int, configured string) error {
	present, err := unix.GetsockoptString(fd, unix.IPPROTO_TCP, unix.TCP_CONGESTION)
	wanted := choose(configured, present)
	if err != nil || wanted == present {
		return err
	}
	err = unix.SetsockoptString(fd, unix.IPPROTO_TCP, unix.TCP_CONGESTION, wanted)
	switch {
	case errors.Is(err, unix.ENOENT):
		return fmt.Errorf("the kernel has not loaded %s; run 'modprobe tcp_%[1]s'", wanted)
	case errors.Is(err, unix.EPERM):
		return fmt.Errorf("%s is not in net.ipv4.tcp_allowed_congestion_control", wanted)
	}
	return err
}
