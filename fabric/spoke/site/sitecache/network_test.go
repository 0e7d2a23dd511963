package sitecache

import (
	"context"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// network connects simulated hosts by their addresses.
type network struct {
	ctx   context.Context
	hosts sync.Map
}

// host is one address of a network. It implements net.Listener.
type host struct {
	net      *network
	addr     string
	delay    atomic.Int64 // of each write to or from it
	incoming chan net.Conn
	ctx      context.Context // ends its connections
	cut      context.CancelFunc
}

func (n *network) host(addr string) *host {
	h := &host{net: n, addr: addr, incoming: make(chan net.Conn, 1024)}
	h.ctx, h.cut = context.WithCancel(n.ctx)
	n.hosts.Store(addr, h)
	return h
}

func (h *host) Accept() (net.Conn, error) {
	select {
	case c := <-h.incoming:
		return c, nil
	case <-h.ctx.Done():
		return nil, net.ErrClosed
	}
}

func (h *host) Close() error   { h.cut(); return nil }
func (h *host) Addr() net.Addr { return &net.TCPAddr{} }

func (h *host) dial(_ context.Context, addr string) (net.Conn, error) {
	found, _ := h.net.hosts.Load(addr)
	to, _ := found.(*host)
	if to == nil || to.ctx.Err() != nil || h.ctx.Err() != nil {
		return nil, syscall.ECONNREFUSED
	}
	client, a := net.Pipe()
	server, b := net.Pipe()
	carry(a, b, h, to)
	carry(b, a, to, h)
	to.incoming <- server
	return client, nil
}

// carry moves bytes in one direction. It buffers them as a kernel does, so that a write never waits for the clock.
func carry(from, to net.Conn, sender, receiver *host) {
	queue := make(chan []byte, 1024)
	stop := context.AfterFunc(sender.ctx, func() { from.Close(); to.Close() })
	go func() {
		defer close(queue)
		for buf := make([]byte, 17<<10); ; {
			n, err := from.Read(buf)
			if err != nil {
				return
			}
			queue <- slices.Clone(buf[:n])
		}
	}()
	go func() {
		defer stop()
		defer to.Close()
		for p := range queue {
			select {
			case <-time.After(100*time.Microsecond + time.Duration(sender.delay.Load()+receiver.delay.Load())):
				to.Write(p)
			case <-sender.ctx.Done():
			case <-receiver.ctx.Done():
			}
		}
	}()
}
