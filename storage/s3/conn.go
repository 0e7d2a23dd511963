package s3

import (
	"context"
	"net"

	"github.com/spokefs/spokefs/internal/socket"
)

// recordSize is that of a connection's two buffers. TLS moves one record at a time, and large reads bypass the buffer.
const recordSize = 16 << 10

type dialFunc = func(ctx context.Context, network, addr string) (net.Conn, error)

// withLargeWrites saves system calls on connections without TLS.
func withLargeWrites(dial dialFunc) dialFunc {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := dial(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		return socket.WithLargeWrites(conn), nil
	}
}
