// Package simnet connects whole nodes in simulated time (testing/synctest), with the delays of a LAN or a WAN.
package simnet

import (
	"cmp"
	"context"
	"crypto/rand"
	"io"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/host"
	"github.com/spokefs/spokefs/internal/retry"
	"github.com/spokefs/spokefs/storage/disk"
)

const (
	lanDelay = 100 * time.Microsecond // one way, within a region
	wanDelay = 30 * time.Millisecond
	connRate = 125e6 // bytes per second of each connection; connections do not compete
)

// Network connects machines. The second byte of an address is its region.
type Network struct {
	listeners sync.Map // by host:port
}

// Port is one machine's access to the network.
type Port struct {
	network *Network
	addr    netip.Addr
	life    context.Context // its connections are reset when this ends

	// Trouble, if set before the port is used, is asked about all that the machine sends or is sent. accepted tells which end of
	// the connection the machine is. It returns a further delay, or an error that resets the connection.
	Trouble func(accepted bool) (time.Duration, error)
}

func (p *Port) trouble(accepted bool) (time.Duration, error) {
	if p.Trouble == nil {
		return 0, nil
	}
	return p.Trouble(accepted)
}

// Attach adds a machine. cut disconnects it for good.
func (n *Network) Attach(addr netip.Addr) (p *Port, cut func()) {
	life, cut := context.WithCancel(context.Background())
	return &Port{network: n, addr: addr, life: life}, cut
}

// Connected reports whether the machine has not been cut off.
func (p *Port) Connected() bool { return p.life.Err() == nil }

// Host returns the machine, with dir as its only directory. The caller adds OpenBucket, Exit and Log.
func (p *Port) Host(dir disk.Dir) host.Host {
	return host.Host{
		Boot: func() fabric.Instant { return fabric.Instant(time.Now().UnixNano()) }, Wall: time.Now, Now: time.Now,
		Rand: func(string) io.Reader { return rand.Reader },
		Claim: func(string) (host.DataDir, error) {
			return host.DataDir{Dir: dir, LockID: p.addr.String(), Unlock: func() error { return nil }}, nil
		},
		OpenDir: func(string) (disk.Dir, error) { return dir, nil },
		Listen:  p.listen, Dial: p.dial, Addrs: func() []netip.Addr { return []netip.Addr{p.addr} },
	}
}

func (p *Port) listen(addr string) (net.Listener, error) {
	l := &listener{port: p, addr: net.TCPAddrFromAddrPort(netip.MustParseAddrPort(addr)), incoming: make(chan net.Conn)}
	l.open, l.close = context.WithCancel(p.life)
	p.network.listeners.Store(addr, l)
	return l, nil
}

func (p *Port) dial(ctx context.Context, addr string) (net.Conn, error) {
	found, ok := p.network.listeners.Load(addr)
	if !ok || p.life.Err() != nil {
		return nil, syscall.ECONNREFUSED
	}
	l, delay := found.(*listener), wanDelay
	if l.port.addr.As4()[1] == p.addr.As4()[1] {
		delay = lanDelay
	}
	if !retry.Sleep(ctx, 2*delay) {
		return nil, ctx.Err()
	}
	up, down, from := newPipe(delay), newPipe(delay), &net.TCPAddr{IP: p.addr.AsSlice()}
	near, far := p.newConn(down, up, from, l.addr), l.port.newConn(up, down, l.addr, from)
	near.trouble = func() (time.Duration, error) {
		here, err := p.trouble(false)
		there, farErr := l.port.trouble(true)
		return here + there, cmp.Or(err, farErr)
	}
	far.trouble = near.trouble
	select {
	case l.incoming <- far:
		return near, nil
	case <-l.open.Done():
	case <-ctx.Done():
	}
	near.Close()
	far.Close()
	return nil, syscall.ECONNREFUSED
}

// listener implements net.Listener.
type listener struct {
	port     *Port
	addr     net.Addr
	incoming chan net.Conn
	open     context.Context
	close    context.CancelFunc
}

func (l *listener) Addr() net.Addr { return l.addr }

func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.incoming:
		return c, nil
	case <-l.open.Done():
		return nil, net.ErrClosed
	}
}

func (l *listener) Close() error {
	l.close()
	return nil
}

// pipe is one direction of a connection. A write never waits, because a goroutine that waits while it holds a mutex which
// another one wants would stop simulated time.
type pipe struct {
	delay   time.Duration
	changed chan struct{} // wakes the reader

	mu        sync.Mutex // guards the fields below
	queue     []segment
	free      time.Time // when all earlier bytes have been sent
	deadline  time.Time
	ended     bool // by the writer
	abandoned bool // by the reader
}

// segment is bytes on their way, or without any the end of the stream.
type segment struct {
	data []byte
	due  time.Time
}

func newPipe(delay time.Duration) *pipe { return &pipe{delay: delay, changed: make(chan struct{}, 1)} }

func (p *pipe) update(change func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	change()
	select {
	case p.changed <- struct{}{}:
	default:
	}
}

func (p *pipe) send(data []byte, late time.Duration) (err error) {
	p.update(func() {
		if p.ended {
			err = net.ErrClosed
			return
		}
		if now := time.Now(); p.free.Before(now) {
			p.free = now
		}
		p.free = p.free.Add(time.Duration(float64(len(data)) / connRate * float64(time.Second)))
		if p.ended = data == nil; !p.abandoned {
			p.queue = append(p.queue, segment{slices.Clone(data), p.free.Add(p.delay + late)})
		}
	})
	return err
}

// take reads what has arrived. Otherwise it returns when to look again, or the zero time.
func (p *pipe) take(dst []byte) (n int, again time.Time, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	switch {
	case p.abandoned:
		return 0, again, net.ErrClosed
	case !p.deadline.IsZero() && !now.Before(p.deadline):
		return 0, again, os.ErrDeadlineExceeded
	case len(p.queue) == 0:
		return 0, p.deadline, nil
	}
	first := &p.queue[0]
	switch {
	case first.due.After(now) && !p.deadline.IsZero() && p.deadline.Before(first.due):
		return 0, p.deadline, nil
	case first.due.After(now):
		return 0, first.due, nil
	case first.data == nil:
		return 0, again, io.EOF
	}
	n = copy(dst, first.data)
	if first.data = first.data[n:]; len(first.data) == 0 {
		first.data, p.queue = nil, p.queue[1:]
	}
	return n, again, nil
}

// conn implements net.Conn.
type conn struct {
	in, out       *pipe
	local, remote net.Addr
	forget        func() bool
	trouble       func() (time.Duration, error)
}

func (p *Port) newConn(in, out *pipe, local, remote net.Addr) *conn {
	c := &conn{in: in, out: out, local: local, remote: remote}
	c.forget = context.AfterFunc(p.life, c.end)
	return c
}

func (c *conn) Read(dst []byte) (int, error) {
	for {
		n, again, err := c.in.take(dst)
		if n > 0 || err != nil || len(dst) == 0 {
			return n, err
		}
		var timeout <-chan time.Time
		if !again.IsZero() {
			timeout = time.After(time.Until(again))
		}
		select {
		case <-c.in.changed:
		case <-timeout:
		}
	}
}

func (c *conn) Write(data []byte) (int, error) {
	if len(data) == 0 {
		return 0, nil
	}
	late, err := c.trouble()
	if err != nil {
		c.end()
		return 0, err
	}
	if err := c.out.send(data, late); err != nil {
		return 0, err
	}
	return len(data), nil
}

func (c *conn) end() {
	c.out.send(nil, 0)
	c.in.update(func() { c.in.abandoned, c.in.queue = true, nil })
}

func (c *conn) Close() error {
	c.forget()
	c.end()
	return nil
}

func (c *conn) SetReadDeadline(t time.Time) error {
	c.in.update(func() { c.in.deadline = t })
	return nil
}

func (c *conn) SetDeadline(t time.Time) error    { return c.SetReadDeadline(t) }
func (c *conn) SetWriteDeadline(time.Time) error { return nil }
func (c *conn) LocalAddr() net.Addr              { return c.local }
func (c *conn) RemoteAddr() net.Addr             { return c.remote }
