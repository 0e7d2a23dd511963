// Package tlsbatch moves several TLS records per system call. crypto/tls makes one for each record that it writes and for
// nearly each that it reads, which costs more than the cipher.
package tlsbatch

import (
	"io"
	"net"
	"sync/atomic"

	"github.com/spokefs/spokefs/internal/bufpool"
)

// maxRecord is the most plain text in one TLS record, in bytes.
const maxRecord = 16 << 10

// announcingConn lies above TLS, and tells the connection below how much is about to be written.
type announcingConn struct {
	net.Conn
	below *Socket
}

func (c announcingConn) Write(p []byte) (int, error) {
	if len(p) > maxRecord {
		c.below.coming.Store(int64(len(p)))
	}
	return c.Conn.Write(p)
}

// Socket lies below TLS, which makes one Read and one Write at a time. It has buffers only while it is busy.
type Socket struct {
	net.Conn

	// coming is a lower bound of the bytes that TLS will still write before its own Write returns, since records are
	// longer than their plain text. So nothing is held back beyond that call.
	coming atomic.Int64
	held   *[]byte
	sink   io.Writer // see Divert

	buffer  int
	behind  bool    // the last read got all that it asked for, so more has probably arrived
	in      *[]byte // nil if unread is empty
	unread  []byte
	readErr error // follows unread
}

// Start takes the TLS connection on top of c, and returns the connection to use in its place. From then on, one call reads
// up to buffer bytes. Call it after the handshake, so that strangers take no buffer.
func (c *Socket) Start(secured net.Conn, buffer int) net.Conn {
	c.buffer = buffer
	return announcingConn{secured, c}
}

// SocketOf returns the Socket below a connection that Start has returned.
func SocketOf(c net.Conn) *Socket { return c.(announcingConn).below }

// Divert sends all later records to w, which batches them itself. Nothing may be using the connection during the call.
func (c *Socket) Divert(w io.Writer) { c.sink = w }

// NetConn serves socket.Below.
func (c *Socket) NetConn() net.Conn { return c.Conn }

// Write implements net.Conn.
func (c *Socket) Write(p []byte) (int, error) {
	if c.sink != nil {
		return c.sink.Write(p)
	}
	coming := int(c.coming.Add(-int64(len(p))))
	if c.held == nil {
		if coming <= 0 {
			return c.Conn.Write(p)
		}
		c.held = bufpool.Get(coming + 2*len(p))
		*c.held = (*c.held)[:0]
	}
	if *c.held = append(*c.held, p...); coming > 0 {
		return len(p), nil
	}
	_, err := c.Conn.Write(*c.held)
	bufpool.Put(c.held)
	if c.held = nil; err != nil {
		return 0, err
	}
	return len(p), nil
}

// Read implements net.Conn.
func (c *Socket) Read(p []byte) (n int, err error) {
	if c.in == nil {
		if !c.behind || len(p) >= c.buffer {
			n, err = c.Conn.Read(p)
			c.behind = n == len(p)
			return n, err
		}
		c.in = bufpool.Get(c.buffer)
		n, c.readErr = c.Conn.Read(*c.in)
		c.unread, c.behind = (*c.in)[:n], n == c.buffer
	}
	n = copy(p, c.unread)
	if c.unread = c.unread[n:]; len(c.unread) > 0 {
		return n, nil
	}
	bufpool.Put(c.in)
	c.in, c.unread = nil, nil
	return n, c.readErr
}
