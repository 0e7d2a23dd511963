package s3

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/spokefs/spokefs/fabric/caller"
	"github.com/spokefs/spokefs/protocols/internal/conns"
	"github.com/spokefs/spokefs/protocols/internal/splice"
)

const (
	// firstRequestTime is how long a new connection is safe from eviction, so that it can send its first request.
	firstRequestTime = time.Second
	// slotPoll is how often a connection that waits for a slot looks for one.
	slotPoll = 10 * time.Millisecond
)

// errCutOff stands in for io.EOF in the middle of a request. The HTTP server passes io.EOF on as the end of the body,
// whatever its declared length, and half an upload would be stored as the object.
var errCutOff = errors.New("the client closed the connection during a request")

// connSet limits the number of open connections and how long each may be silent. When it is full, a new
// connection replaces the one that has been idle for longest, or waits until one is idle.
type connSet struct {
	cfg Config

	mu    sync.Mutex // guards conns
	conns map[*clientConn]bool
}

// tryAdd admits c if there is a slot, or an idle connection to close.
func (s *connSet) tryAdd(c *clientConn) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.conns) >= s.cfg.MaxConnections {
		var oldest *clientConn
		since := time.Now()
		for o := range s.conns {
			if t := o.idleSince.Load(); t != nil && t.Before(since) {
				oldest, since = o, *t
			}
		}
		if oldest == nil {
			return false
		}
		delete(s.conns, oldest)
		oldest.socket.Close()
	}
	c.idleSince.Store(new(time.Now().Add(firstRequestTime)))
	s.conns[c] = true
	return true
}

// stateChanged is the HTTP server's ConnState hook.
func (s *connSet) stateChanged(nc net.Conn, state fasthttp.ConnState) {
	c := clientConnOf(nc)
	switch {
	case state == fasthttp.StateIdle:
		c.served = true
		c.idleSince.Store(new(time.Now()))
	case state == fasthttp.StateActive && c.served: // a new connection is called active before it has sent anything
		c.idleSince.Store(nil)
	}
}

func clientConnOf(nc net.Conn) *clientConn {
	if secured, ok := nc.(secureConn); ok {
		return secured.clientConn
	}
	return nc.(*clientConn)
}

// withWaiting lets the file system ask whether a request's client is still there. The request's context does not end when
// the client hangs up.
func withWaiting(next fasthttp.RequestHandler) fasthttp.RequestHandler {
	return func(request *fasthttp.RequestCtx) {
		request.SetUserValue(caller.WaitingKey{}, conns.Waiting(clientConnOf(request.Conn()).socket, time.Now()))
		next(request)
	}
}

// limitReadBuffer sets the receive buffer of a request's socket. Otherwise the kernel lets it grow to several megabytes.
func limitReadBuffer(ctx context.Context, bytes int) {
	request, ok := ctx.(*fasthttp.RequestCtx)
	if !ok {
		return
	}
	if tcp, ok := clientConnOf(request.Conn()).socket.(*net.TCPConn); ok {
		_ = tcp.SetReadBuffer(bytes) // a larger buffer only makes the client's last silence longer
	}
}

// limitedListener admits the connections of a listener to a connSet.
type limitedListener struct {
	net.Listener
	set    *connSet
	closed <-chan struct{}
}

// Accept implements net.Listener.
func (l limitedListener) Accept() (net.Conn, error) {
	nc, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	c := &clientConn{Conn: nc, socket: nc, set: l.set}
	for !l.set.tryAdd(c) {
		select {
		case <-time.After(slotPoll):
		case <-l.closed:
			nc.Close()
			return nil, net.ErrClosed
		}
	}
	if l.set.cfg.TLS == nil {
		c.raw = splice.Socket(nc)
		return c, nil
	}
	session := tls.Server(nc, l.set.cfg.TLS)
	c.Conn = session
	return secureConn{c, session}, nil
}

// secureConn shows the HTTP server that a connection has TLS. The clientConn is above TLS, where it sees the end of
// the session as the end of the connection.
type secureConn struct {
	*clientConn
	session *tls.Conn
}

// Handshake is tls.Conn.Handshake with a deadline.
func (c secureConn) Handshake() error {
	c.session.SetDeadline(time.Now().Add(c.set.cfg.StallTimeout))
	return c.session.Handshake()
}

// ConnectionState is tls.Conn.ConnectionState.
func (c secureConn) ConnectionState() tls.ConnectionState { return c.session.ConnectionState() }

// clientConn is a connection whose reads and writes fail when the client makes no progress.
type clientConn struct {
	net.Conn
	socket    net.Conn        // below TLS, if there is any; closing it never waits
	raw       syscall.RawConn // nil unless data can be spliced to it
	set       *connSet
	served    bool                      // a request has been answered
	idleSince atomic.Pointer[time.Time] // nil during a request
	// readLimited is set while the gateway has a read deadline of its own, as when it drains a refused body.
	readLimited atomic.Bool
}

// Read implements net.Conn.
func (c *clientConn) Read(p []byte) (int, error) {
	if !c.readLimited.Load() {
		limit := c.set.cfg.StallTimeout
		if c.idleSince.Load() != nil {
			limit = c.set.cfg.IdleTimeout
		}
		c.Conn.SetReadDeadline(time.Now().Add(limit))
	}
	n, err := c.Conn.Read(p)
	if n > 0 {
		c.idleSince.Store(nil)
	}
	switch {
	case err != nil && c.idleSince.Load() != nil:
		err = io.EOF // the gateway would log any other end of an idle connection as an internal error
	case err == io.EOF:
		err = errCutOff
	}
	return n, err
}

// SetReadDeadline implements net.Conn.
func (c *clientConn) SetReadDeadline(t time.Time) error {
	c.readLimited.Store(!t.IsZero())
	return c.Conn.SetReadDeadline(t)
}

// Write implements net.Conn. A loader that streams an object may pause for long, so the idle timeout applies.
func (c *clientConn) Write(p []byte) (int, error) {
	c.SetWriteDeadline(time.Now().Add(c.set.cfg.IdleTimeout))
	return c.Conn.Write(p)
}

// send is Write for spliced data.
func (c *clientConn) send(data *splice.Data) error {
	c.SetWriteDeadline(time.Now().Add(c.set.cfg.IdleTimeout))
	return data.Send(c.raw, nil, nil)
}

// Close implements net.Conn.
func (c *clientConn) Close() error {
	c.set.mu.Lock()
	delete(c.set.conns, c)
	c.set.mu.Unlock()
	return c.Conn.Close()
}
