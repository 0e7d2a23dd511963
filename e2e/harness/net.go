package harness

import (
	"errors"
	"fmt"
	"os/exec"
	"runtime"
	"strings"

	"golang.org/x/sys/unix"
)

// Host is a network namespace of ours; nil is the machine's own. It has no name, so that nothing is left of it
// when we are gone.
type Host struct {
	Addr string // its IP address

	jobs   chan func()
	thread int
}

// NewHost makes a namespace with a loopback, that is to have an address. It needs root, and ip(8).
func NewHost(addr string) (*Host, error) {
	h := &Host{Addr: addr, jobs: make(chan func())}
	go h.serve()
	err := h.Do(func() error { return unix.Unshare(unix.CLONE_NEWNET) })
	if err == nil {
		err = h.IP("link set lo up")
	}
	if err != nil {
		h.Close()
		return nil, fmt.Errorf("network namespace: %w", err)
	}
	return h, nil
}

// serve is the thread that the namespace belongs to. It is never unlocked, and so ends with its goroutine.
func (h *Host) serve() {
	runtime.LockOSThread()
	h.thread = unix.Gettid()
	for f := range h.jobs {
		f()
	}
}

// Do runs f in the namespace: sockets that it makes and processes that it starts are there.
func (h *Host) Do(f func() error) error {
	if h == nil {
		return f()
	}
	err := make(chan error)
	h.jobs <- func() { err <- f() }
	return <-err
}

// IP runs commands of ip(8) in the namespace.
func (h *Host) IP(commands ...string) error {
	return h.Do(func() error {
		cmd := exec.Command("ip", "-batch", "-")
		cmd.Stdin = strings.NewReader(strings.Join(commands, "\n") + "\n")
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("ip %q: %w: %s", commands, err, out)
		}
		return nil
	})
}

// Close lets the namespace end with the last process in it.
func (h *Host) Close() { close(h.jobs) }

// Net is hosts on one switch, which is a host itself. Nothing of it reaches the machine's own network.
type Net struct {
	Switch *Host
	hosts  []*Host
}

// OpenNet makes a network that ends with the test.
func OpenNet(t TB) *Net {
	t.Helper()
	s, err := NewHost("10.81.0.1")
	if err != nil {
		Lacking(t, err)
	}
	n := &Net{Switch: s, hosts: []*Host{s}}
	t.Cleanup(func() {
		for _, h := range n.hosts {
			h.Close()
		}
	})
	if err := s.IP("link add lan address 02:00:00:00:00:01 type bridge", "addr add "+s.Addr+"/24 dev lan", "link set lan up"); err != nil {
		t.Fatal(err)
	}
	return n
}

// host plugs in one more; of a nil Net it is the machine itself.
func (n *Net) host() (*Host, error) {
	if n == nil {
		return nil, nil
	}
	i := len(n.hosts) + 1
	h, err := NewHost(fmt.Sprint("10.81.0.", i))
	if err != nil {
		return nil, err
	}
	n.hosts = append(n.hosts, h)
	return h, errors.Join(
		n.Switch.IP(fmt.Sprintf("link add port%d type veth peer name lan netns %d", i, h.thread), fmt.Sprintf("link set port%d master lan up", i)),
		h.IP("addr add "+h.Addr+"/24 dev lan", "link set lan up"))
}

// Cut makes the packets from one node to another vanish, without a word to either: they go to a hardware
// address that nobody has.
func (n *Net) Cut(from, to *Node) error {
	return from.host.IP("neigh replace " + to.host.Addr + " lladdr 02:00:00:00:00:00 dev lan nud permanent")
}

// Heal ends all cuts.
func (n *Net) Heal() (err error) {
	for _, h := range n.hosts {
		err = errors.Join(err, h.IP("neigh flush dev lan nud permanent"))
	}
	return err
}
