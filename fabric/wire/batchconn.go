package wire

import (
	"context"
	"crypto/tls"
	"net"
	"sync/atomic"

	"google.golang.org/grpc/credentials"
)

// maxRecord is the most plain text in one TLS record, in bytes. crypto/tls makes a system call for each record that it
// writes and for nearly each that it reads, which costs more than the cipher.
const maxRecord = 16 << 10

// batchingTLS is TLS that moves several records per system call. It makes gRPC's read buffer unnecessary.
type batchingTLS struct {
	credentials.TransportCredentials
	buffer int // the most bytes that one call reads
}

func newBatchingTLS(c *tls.Config, buffer int) credentials.TransportCredentials {
	return batchingTLS{credentials.NewTLS(c), buffer}
}

// Clone implements credentials.TransportCredentials.
func (b batchingTLS) Clone() credentials.TransportCredentials {
	return batchingTLS{b.TransportCredentials.Clone(), b.buffer}
}

// ClientHandshake implements credentials.TransportCredentials.
func (b batchingTLS) ClientHandshake(ctx context.Context, authority string, raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	return b.secure(raw, func(c net.Conn) (net.Conn, credentials.AuthInfo, error) {
		return b.TransportCredentials.ClientHandshake(ctx, authority, c)
	})
}

// ServerHandshake implements credentials.TransportCredentials.
func (b batchingTLS) ServerHandshake(raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	return b.secure(raw, b.TransportCredentials.ServerHandshake)
}

func (b batchingTLS) secure(
	raw net.Conn, handshake func(net.Conn) (net.Conn, credentials.AuthInfo, error),
) (net.Conn, credentials.AuthInfo, error) {
	below := &recordConn{Conn: raw}
	conn, info, err := handshake(below)
	if err != nil {
		return nil, nil, err
	}
	below.buffer = b.buffer // not earlier, so that a handshake takes no buffer
	return announcingConn{conn, below}, info, nil
}

// announcingConn lies above TLS, and tells the connection below how much is about to be written.
type announcingConn struct {
	net.Conn
	below *recordConn
}

func (c announcingConn) Write(p []byte) (int, error) {
	if len(p) > maxRecord {
		c.below.coming.Store(int64(len(p)))
	}
	return c.Conn.Write(p)
}

// recordConn lies below TLS, which makes one Read and one Write at a time. It has buffers only while it is busy.
type recordConn struct {
	net.Conn

	// coming is a lower bound of the bytes that TLS will still write before its own Write returns, since records are
	// longer than their plain text. So nothing is held back beyond that call.
	coming atomic.Int64
	held   *[]byte

	buffer  int
	behind  bool    // the last read got all that it asked for, so more has probably arrived
	in      *[]byte // nil if unread is empty
	unread  []byte
	readErr error // follows unread
}

func (c *recordConn) Write(p []byte) (int, error) {
	coming := int(c.coming.Add(-int64(len(p))))
	if c.held == nil {
		if coming <= 0 {
			return c.Conn.Write(p)
		}
		c.held = frameBuffers.Get(coming + 2*len(p))
		*c.held = (*c.held)[:0]
	}
	if *c.held = append(*c.held, p...); coming > 0 {
		return len(p), nil
	}
	_, err := c.Conn.Write(*c.held)
	frameBuffers.Put(c.held)
	if c.held = nil; err != nil {
		return 0, err
	}
	return len(p), nil
}

func (c *recordConn) Read(p []byte) (n int, err error) {
	if c.in == nil {
		if !c.behind || len(p) >= c.buffer {
			n, err = c.Conn.Read(p)
			c.behind = n == len(p)
			return n, err
		}
		c.in = frameBuffers.Get(c.buffer)
		n, c.readErr = c.Conn.Read(*c.in)
		c.unread, c.behind = (*c.in)[:n], n == c.buffer
	}
	n = copy(p, c.unread)
	if c.unread = c.unread[n:]; len(c.unread) > 0 {
		return n, nil
	}
	frameBuffers.Put(c.in)
	c.in, c.unread = nil, nil
	return n, c.readErr
}
