package congestion

import (
	"context"
	"log/slog"
	"net"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

func TestChoice(t *testing.T) {
	for _, c := range []struct{ configured, present, want string }{
		{"", "cubic", "bbr"},
		{"", "reno", "bbr"},
		{"", "dctcp", "dctcp"},
		{"cubic", "cubic", "cubic"},
		{"htcp", "bbr", "htcp"},
	} {
		if got := choose(c.configured, c.present); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

// algorithms makes a connection, and returns what the kernel uses at its two ends.
func algorithms(t *testing.T, c *Control) (names [2]string) {
	must := func(err error) {
		if t.Helper(); err != nil {
			t.Fatal(err)
		}
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(err)
	defer l.Close()
	c.SetListener(l)
	dial := c.Dialer(func(_ context.Context, addr string) (net.Conn, error) { return net.Dial("tcp", addr) })
	dialed, err := dial(t.Context(), l.Addr().String())
	must(err)
	accepted, err := l.Accept()
	must(err)
	for i, conn := range []net.Conn{dialed, accepted} {
		defer conn.Close()
		raw, err := conn.(*net.TCPConn).SyscallConn()
		must(err)
		must(raw.Control(func(fd uintptr) {
			names[i], err = unix.GetsockoptString(int(fd), unix.IPPROTO_TCP, unix.TCP_CONGESTION)
		}))
		must(err)
	}
	return names
}

func TestBothEndsUseTheConfiguredAlgorithm(t *testing.T) {
	if got := algorithms(t, New("reno", slog.Default())); got != [2]string{"reno", "reno"} { // every kernel has it
		t.Errorf("the ends use %q", got)
	}
}

func TestAMissingAlgorithmCostsOneWarning(t *testing.T) {
	var log strings.Builder
	algorithms(t, New("missing", slog.New(slog.NewTextHandler(&log, nil))))
	if text := log.String(); strings.Count(text, "WARN") != 1 || !strings.Contains(text, "modprobe tcp_missing") {
		t.Errorf("the log has %q", text)
	}
}
