package socket

import (
	"io"
	"net"

	"github.com/spokefs/spokefs/internal/bufpool"
)

// writeSize is how many bytes of a request's body one Write takes.
const writeSize = 256 << 10

// WithLargeWrites returns a connection for net/http, which otherwise bypasses its write buffer for bodies, and writes 32 KiB at a time.
func WithLargeWrites(c net.Conn) net.Conn { return largeWriter{c} }

type largeWriter struct{ net.Conn }

// ReadFrom implements io.ReaderFrom.
func (c largeWriter) ReadFrom(r io.Reader) (int64, error) {
	buf := bufpool.Get(writeSize)
	defer bufpool.Put(buf)
	return io.CopyBuffer(struct{ io.Writer }{c.Conn}, r, *buf)
}
