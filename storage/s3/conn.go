package s3

import (
	"context"
	"io"
	"net"

	"github.com/spokefs/spokefs/internal/base/bufpool"
)

const (
	// ioSize is how many bytes one system call sends to a store without TLS.
	ioSize = 256 << 10
	// recordSize is that of a connection's two buffers. TLS moves one record at a time, and large reads bypass the buffer.
	recordSize = 16 << 10
)

type dialFunc = func(ctx context.Context, network, addr string) (net.Conn, error)

// withLargeWrites makes connections send bodies in pieces of ioSize. Without TLS, net/http bypasses its write buffer for
// them, and makes a system call for every 32 KiB.
func withLargeWrites(dial dialFunc) dialFunc {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := dial(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		return largeWriter{conn}, nil
	}
}

type largeWriter struct{ net.Conn }

// ReadFrom implements io.ReaderFrom.
func (c largeWriter) ReadFrom(r io.Reader) (int64, error) {
	buf := bufpool.Get(ioSize)
	defer bufpool.Put(buf)
	return io.CopyBuffer(struct{ io.Writer }{c.Conn}, r, *buf)
}
