package rpc

import (
	"maps"
	"net"
	"net/netip"
	"sync"
	"time"
)

// A client keeps its port when a floating address moves to another machine. If the address comes back while this machine
// still has the old socket, each side ignores the other's sequence numbers, and the client hangs for minutes. So no socket
// may outlive its address or its process.

// addressCheck is the time between looks at the machine's addresses.
const addressCheck = time.Second

// floatingConns closes connections whose local address has left the machine.
type floatingConns struct {
	mu       sync.Mutex // guards what follows
	conns    map[net.Conn]netip.Addr
	checking bool
}

// watch adds a connection until forget is called.
func (f *floatingConns) watch(c net.Conn) (forget func()) {
	tcp, ok := c.(*net.TCPConn)
	local := AddrOf(c.LocalAddr())
	if !ok || local.IsLoopback() {
		return func() {}
	}
	tcp.SetLinger(0)
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.checking {
		f.checking = true
		f.conns = map[net.Conn]netip.Addr{}
		go f.check(nil)
	}
	f.conns[c] = local
	return func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		delete(f.conns, c)
	}
}

// check repeats itself while there are connections. It spares those to an address that no interface has ever had, such as
// one that a route makes local.
func (f *floatingConns) check(before map[netip.Addr]bool) {
	now, err := machineAddresses()
	if err != nil {
		now = before
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if !maps.Equal(before, now) {
		for c, local := range f.conns {
			if before[local] && !now[local] {
				c.Close()
			}
		}
	}
	if f.checking = len(f.conns) > 0; f.checking {
		time.AfterFunc(addressCheck, func() { f.check(now) })
	}
}

func machineAddresses() (map[netip.Addr]bool, error) {
	networks, err := net.InterfaceAddrs()
	all := map[netip.Addr]bool{}
	for _, network := range networks {
		if prefix, err := netip.ParsePrefix(network.String()); err == nil {
			all[prefix.Addr()] = true
		}
	}
	return all, err
}
