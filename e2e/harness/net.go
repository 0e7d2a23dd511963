package harness

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"strings"
	"unsafe"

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
	go onSpareThread(h.serve)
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

// serve runs on the thread that the namespace belongs to.
func (h *Host) serve() {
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

// isolate gives the host a mount namespace with an empty /run, in which files of /etc have other content.
func (h *Host) isolate(etc map[string]string) error {
	if h == nil {
		return errors.New("only a node on a Net can have its own /run")
	}
	return h.Do(func() error {
		if err := unix.Unshare(unix.CLONE_NEWNS); err != nil {
			return err
		}
		if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""); err != nil {
			return err
		}
		table, err := os.ReadFile("/proc/thread-self/mounts")
		for line := range strings.Lines(string(table)) {
			if f := strings.Fields(line); f[2] == "fuse.spokefs" { // the copy would keep another test's mount alive
				unix.Unmount(f[1], unix.MNT_DETACH)
			}
		}
		if err == nil {
			err = unix.Mount("tmpfs", "/run", "tmpfs", 0, "mode=755")
		}
		for name, text := range etc {
			if err == nil {
				err = errors.Join(os.WriteFile("/run/"+name, []byte(text), 0o644),
					unix.Mount("/run/"+name, "/etc/"+name, "", unix.MS_BIND, ""))
			}
		}
		return err
	})
}

// Close lets the namespace end with the last process in it.
func (h *Host) Close() { close(h.jobs) }

// Net is hosts on one switch, which is a host itself. Nothing of it reaches the machine's own network.
type Net struct {
	Switch   *Host
	hosts    []*Host
	cuts     map[[2]*Host]bool // from, to
	machines int
}

// OpenNet makes a network that ends with the test.
func OpenNet(t TB) *Net {
	t.Helper()
	s, err := NewHost("10.81.0.1")
	if err != nil {
		Lacking(t, err)
	}
	n := &Net{Switch: s, hosts: []*Host{s}, cuts: map[[2]*Host]bool{}}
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
		n.Switch.IP(fmt.Sprintf("link add port%d type veth peer name lan netns %d", i, h.thread),
			fmt.Sprintf("link set port%d master lan up", i)),
		h.IP("addr add "+h.Addr+"/24 dev lan", "link set lan up"))
}

// Cut makes the packets from one node to another vanish, without a word to either: they go to a hardware
// address that nobody has.
func (n *Net) Cut(from, to *Node) error {
	n.cuts[[2]*Host{from.host, to.host}] = true
	return from.host.arp(unix.SIOCSARP, to.host)
}

// Heal ends all cuts.
func (n *Net) Heal() (err error) {
	for cut := range n.cuts {
		err = errors.Join(err, cut[0].arp(unix.SIOCDARP, cut[1]))
	}
	clear(n.cuts)
	return err
}

// arp sets or deletes the false entry for another host. It does not run ip(8): a child closes the files that
// we have open, and waits for their mounts, which may wait for the network.
func (h *Host) arp(request uintptr, to *Host) error {
	const permanent = 0x02 | 0x04 // ATF_COM, ATF_PERM
	entry := struct {             // arpreq of arp(7)
		addr     unix.RawSockaddrInet4
		hardware unix.RawSockaddr
		flags    int32
		_        unix.RawSockaddr
		device   [unix.IFNAMSIZ]byte
	}{addr: unix.RawSockaddrInet4{Family: unix.AF_INET, Addr: netip.MustParseAddr(to.Addr).As4()}, flags: permanent}
	entry.hardware.Family, entry.hardware.Data[0] = unix.ARPHRD_ETHER, 2
	copy(entry.device[:], "lan")
	return h.Do(func() error {
		fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
		if err != nil {
			return err
		}
		defer unix.Close(fd)
		if _, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(fd), request, uintptr(unsafe.Pointer(&entry))); errno != 0 {
			return fmt.Errorf("ARP entry of %s at %s: %w", to.Addr, h.Addr, errno)
		}
		return nil
	})
}
