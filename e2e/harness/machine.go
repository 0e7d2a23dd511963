//go:build linux

package harness

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"time"
)

// Machine is a kernel in user mode on a Net, with a root shell. Unlike a Guest it has an address of its own, at which
// servers can call it back. Its calls must not overlap.
type Machine struct {
	Addr string
	// Memory is as in KernelNFS, and may be changed before Boot.
	Memory string

	t       TB
	net     *Net
	number  int
	modules []string
	conn    net.Conn
	lines   *bufio.Reader
	stop    func() // nil while it is off
}

// Machine plugs in a machine, which is not yet booted. It will load these kernel modules beside the NFS client's.
func (n *Net) Machine(t TB, modules ...string) *Machine {
	t.Helper()
	if err := Available(); err != nil {
		Lacking(t, err)
	}
	n.machines++
	m := &Machine{Memory: "256M", t: t, net: n, number: 100 + n.machines, modules: modules}
	m.Addr = fmt.Sprint("10.81.0.", m.number)
	if err := n.Switch.IP("tuntap add dev "+m.tap()+" mode tap vnet_hdr", "link set "+m.tap()+" master lan up"); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(m.PowerOff)
	return m
}

func (m *Machine) tap() string { return fmt.Sprint("tap", m.number) }

// Boot starts the machine, and waits for its shell.
func (m *Machine) Boot() error {
	var l net.Listener
	err := m.net.Switch.Do(func() (err error) { l, err = net.Listen("tcp4", m.net.Switch.Addr+":0"); return err })
	if err != nil {
		return err
	}
	defer l.Close()
	dir, err := os.MkdirTemp("/tmp", "knfs") // short: a socket's path goes below it
	if err != nil {
		return err
	}
	port := l.Addr().(*net.TCPAddr).Port
	script := fmt.Sprintf("hostname machine%d\nbash <>/dev/tcp/$SERVER/%d >&0 2>&0\n", m.number, port)
	wire := link{
		host: m.net.Switch, tap: m.tap(), options: fmt.Sprintf(",mac=02:00:00:00:01:%02x", m.number),
		server: m.net.Switch.Addr, addr: m.Addr + "/24",
	}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() {
		out, err := KernelNFS{Memory: m.Memory, Modules: m.modules}.runOn(ctx, dir, wire, script)
		os.RemoveAll(dir)
		l.Close()
		ended <- fmt.Errorf("the machine is down: %w\n%s", err, out)
		close(ended)
	}()
	m.stop = func() { cancel(); <-ended }
	l.(*net.TCPListener).SetDeadline(time.Now().Add(hung))
	if m.conn, err = l.Accept(); err != nil {
		cancel()
		return errors.Join(err, <-ended)
	}
	m.lines = bufio.NewReader(m.conn)
	return nil
}

// PowerOff ends the machine without notice to anybody. Its files are lost.
func (m *Machine) PowerOff() {
	if m.stop == nil {
		return
	}
	m.stop()
	m.stop = nil
	if m.conn != nil {
		m.conn.Close()
	}
}

// Try runs commands in the machine's one shell, and returns what they printed. The error tells of an exit status.
func (m *Machine) Try(commands string) (string, error) {
	const marker = "@@status="
	m.conn.SetDeadline(time.Now().Add(hung))
	if _, err := fmt.Fprintf(m.conn, "{ %s\n} </dev/null; echo \"%s$?\"\n", commands, marker); err != nil {
		return "", err
	}
	var out strings.Builder
	for {
		line, err := m.lines.ReadString('\n')
		text, status, last := strings.Cut(line, marker)
		out.WriteString(text)
		if last && status != "0\n" {
			err = fmt.Errorf("exit status %s", strings.TrimSpace(status))
		}
		if err != nil {
			return out.String(), fmt.Errorf("%s: %w: %s", commands, err, &out)
		}
		if last {
			return strings.TrimSpace(out.String()), nil
		}
	}
}

// Run is Try for commands that must succeed.
func (m *Machine) Run(commands string) string {
	m.t.Helper()
	out, err := m.Try(commands)
	if err != nil {
		m.t.Fatal(err)
	}
	return out
}
