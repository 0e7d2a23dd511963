package nfspeers

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"time"

	"github.com/spokefs/spokefs/fabric/spoke/site/sitecache"
	"github.com/spokefs/spokefs/internal/socket"
)

var errNotServing = errors.New("the node has left the site, or cannot serve")

// Dial implements nfs.Siblings. The connection begins with the client's address, as a length byte and text.
func (p *Peers) Dial(ctx context.Context, tag uint32, client net.Addr) (net.Conn, error) {
	name := p.nameOf(tag)
	if name == "" || p.suspected(name) && !p.Serves(tag) {
		return nil, errNotServing
	}
	c, err := p.site.Open(ctx, name, sitecache.ServiceNFS)
	if err != nil {
		return nil, err
	}
	if tcp, ok := socket.Below(c).(*net.TCPConn); ok {
		tcp.SetLinger(0) // so that a frozen node finds the connection reset, and drops the calls in it
	}
	addr := client.String()
	if _, err := c.Write(append([]byte{byte(len(addr))}, addr...)); err != nil {
		c.Close()
		return nil, err
	}
	return heardConn{c, p, name}, nil
}

// heardConn counts what it reads as a sign of life.
type heardConn struct {
	net.Conn
	peers *Peers
	node  string
}

// Read implements net.Conn.
func (c heardConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 {
		c.peers.noteHeard(c.node)
	}
	return n, err
}

func readClient(c net.Conn) (net.Addr, error) {
	c.SetReadDeadline(time.Now().Add(answerTime))
	defer c.SetReadDeadline(time.Time{})
	var length [1]byte
	if _, err := io.ReadFull(c, length[:]); err != nil {
		return nil, err
	}
	text := make([]byte, length[0])
	if _, err := io.ReadFull(c, text); err != nil {
		return nil, err
	}
	addr, err := netip.ParseAddrPort(string(text))
	return net.TCPAddrFromAddrPort(addr), err
}

// forwarded is a connection from another node, which stands for a client's.
type forwarded struct {
	net.Conn
	client net.Addr
	end    context.CancelFunc
}

// NetConn serves socket.Below.
func (f *forwarded) NetConn() net.Conn { return f.Conn }

// RemoteAddr implements net.Conn.
func (f *forwarded) RemoteAddr() net.Addr { return f.client }

// Close implements net.Conn. The site closes the socket, without waiting for a node that may be frozen.
func (f *forwarded) Close() error {
	f.end()
	return f.SetDeadline(time.Unix(1, 0))
}

// Listener accepts the connections that other nodes forward.
type Listener struct {
	conns chan net.Conn
	open  context.Context
	close context.CancelFunc
}

func newListener() *Listener {
	l := &Listener{conns: make(chan net.Conn)}
	l.open, l.close = context.WithCancel(context.Background())
	return l
}

// take is the sitecache.Handler of a forwarded connection.
func (l *Listener) take(ctx context.Context, _ string, c net.Conn) error {
	client, err := readClient(c)
	if err != nil {
		return err
	}
	ctx, end := context.WithCancel(ctx)
	defer end()
	select {
	case l.conns <- &forwarded{c, client, end}:
		<-ctx.Done()
	case <-l.open.Done():
	case <-ctx.Done():
	}
	return nil
}

// Accept implements net.Listener.
func (l *Listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.open.Done():
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (l *Listener) Close() error {
	l.close()
	return nil
}

// Addr implements net.Listener. The listener has no port of its own.
func (l *Listener) Addr() net.Addr { return &net.TCPAddr{} }
