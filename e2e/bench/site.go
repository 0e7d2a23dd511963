package bench

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/e2e/internal/tunlink"
)

// site is a network namespace with the end of a link, or (nil) the machine's own.
type site struct {
	*harness.Host
	tun *os.File
}

// newSite makes a namespace with its loopback and the end of a link: a TUN device wan0 with the
// address 10.80.n.1, whose packets come out of tun.
func newSite(n int) (*site, error) {
	host, err := harness.NewHost(fmt.Sprintf("10.80.%d.1", n))
	if err != nil {
		return nil, err
	}
	s := &site{Host: host}
	if err = s.do(s.open); err == nil {
		err = s.IP("addr add "+s.Addr+"/24 dev wan0", "link set wan0 up mtu 1500 txqueuelen 10000", "route add 10.80.0.0/16 dev wan0")
	}
	if err != nil {
		s.close()
		return nil, err
	}
	return s, nil
}

func (s *site) open() (err error) {
	s.tun, err = tunlink.Open("wan0", 0)
	return err
}

// do runs f in the namespace: sockets it makes and processes it starts are there.
func (s *site) do(f func() error) error {
	if s == nil {
		return f()
	}
	return s.Do(f)
}

// dial is net.Dialer.DialContext from within.
func (s *site) dial(ctx context.Context, network, addr string) (conn net.Conn, err error) {
	err = s.do(func() (err error) {
		var d net.Dialer
		conn, err = d.DialContext(ctx, network, addr)
		return err
	})
	return conn, err
}

func (s *site) close() error {
	if s == nil {
		return nil
	}
	s.Close()
	if s.tun != nil {
		return s.tun.Close()
	}
	return nil
}

// linkable says why there can be no link of IP packets here; nil: there can.
func linkable() error {
	if os.Geteuid() != 0 {
		return errors.New("a link of IP packets needs root")
	}
	if _, err := exec.LookPath("ip"); err != nil {
		return fmt.Errorf("a link of IP packets: %w", err)
	}
	if _, err := os.Stat("/dev/net/tun"); err != nil {
		return fmt.Errorf("a link of IP packets: %w", err)
	}
	return nil
}
