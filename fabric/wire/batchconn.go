package wire

import (
	"context"
	"crypto/tls"
	"net"

	"google.golang.org/grpc/credentials"

	"github.com/spokefs/spokefs/internal/tlsbatch"
)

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
	below := &tlsbatch.Socket{Conn: raw}
	conn, info, err := handshake(below)
	if err != nil {
		return nil, nil, err
	}
	return below.Start(conn, b.buffer), info, nil
}
