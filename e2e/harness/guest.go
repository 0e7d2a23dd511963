//go:build linux

package harness

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/rpc"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spokefs/spokefs/cmd/spokefs/bench/child"
)

// Guest is a kernel in user mode with NFS mounts, whose files are used from here.
type Guest struct {
	conn *rpc.Client
	done chan struct{} // closed when the guest is down
	out  string
	err  error // why it is down; both are read after done
}

// OpenGuest boots a kernel that mounts the portal "main" of the servers on these ports of
// 127.0.0.1, each with the options given besides the needed ones. The test's TestMain must be
// Main. It ends with the test. The version is 3 unless the options name another.
func OpenGuest(t TB, options string, ports ...int) *Guest {
	t.Helper()
	var mounts []GuestMount
	for _, port := range ports {
		mounts = append(mounts, GuestMount{Port: port, Portal: "main", Options: options})
	}
	return OpenGuestAs(t, 0, 0, mounts...)
}

// GuestMount is a portal of the server on a port of 127.0.0.1.
type GuestMount struct {
	Port            int
	Portal, Options string
}

// OpenGuestAs is OpenGuest for any portals, whose files are used with the given IDs.
func OpenGuestAs(t TB, uid, gid int, mounts ...GuestMount) *Guest {
	t.Helper()
	if err := Available(); err != nil {
		Lacking(t, err)
	}
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	control := l.Addr().(*net.TCPAddr).Port
	var script strings.Builder
	script.WriteString("set -euo pipefail\n")
	ports := []int{control}
	for i, m := range mounts {
		if !slices.Contains(ports, m.Port) {
			ports = append(ports, m.Port)
		}
		needed := fmt.Sprintf("nosharecache,port=%d", m.Port)
		if !strings.Contains(m.Options, "vers=4") {
			needed += fmt.Sprintf(",vers=3,proto=tcp,nolock,mountport=%d", m.Port)
		}
		fmt.Fprintf(&script, "mkdir /tmp/m%d\nmount.nfs $SERVER:/%s /tmp/m%d -o %s,%s\n", i, m.Portal, i, needed, m.Options)
	}
	script.WriteString("chmod 711 /host\n")
	fmt.Fprintf(&script, "/usr/bin/setpriv --reuid %d --regid %d --clear-groups /host/program %s$SERVER:%d\n", uid, gid, guestArg, control)
	for i := range mounts {
		fmt.Fprintf(&script, "umount.nfs /tmp/m%d\n", i)
	}
	ctx, cancel := context.WithCancel(context.Background())
	g := &Guest{done: make(chan struct{})}
	k := KernelNFS{Ports: ports, Program: self}
	go func() {
		g.out, g.err = k.Run(ctx, script.String())
		close(g.done)
		l.Close() // whoever waits for the guest
	}()
	t.Cleanup(func() {
		if g.conn != nil {
			g.conn.Close() // its program ends, and the guest
		}
		slow := time.AfterFunc(child.StopTime, cancel)
		<-g.done
		slow.Stop()
		cancel()
		if g.err != nil {
			t.Error(g.err, g.out)
		}
	})
	c, err := l.Accept()
	if err != nil {
		<-g.done
		t.Fatal("the guest did not come up: ", errors.Join(g.err, err), g.out)
	}
	g.conn = rpc.NewClient(c)
	return g
}

// Do carries out an operation below a mount, by its index. Operations may overlap.
func (g *Guest) Do(mount int, op FileOp) FileResult {
	var r FileResult
	if err := g.conn.Call("Files.Do", &GuestCall{Mount: mount, Op: op}, &r); err != nil {
		return FileResult{Errno: syscall.EIO, Error: "the guest: " + err.Error()}
	}
	return r
}
