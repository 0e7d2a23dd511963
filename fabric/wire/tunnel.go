package wire

import (
	"context"
	"net"
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/identity"
	"github.com/spokefs/spokefs/internal/retry"
	pb "github.com/spokefs/spokefs/proto/spokefs/v1"
)

// Spokes only dial out. So that the hub can call them, each spoke node keeps a stream open to each hub node. The stream
// carries plain bytes, and both ends see it as a net.Conn.

const (
	// tunnelRetry is the pause before a tunnel is opened again, and tunnelRetryRefused that after a hub node refused it.
	tunnelRetry, tunnelRetryRefused = time.Second, 10 * time.Second
	tunnelBuffer                    = 32 << 10
)

// TunnelAcceptor is the part of Deps through which a hub calls its spokes.
type TunnelAcceptor interface {
	// AcceptTunnel uses conn to call p. The tunnel is closed when it returns, and ctx ends when the tunnel breaks.
	AcceptTunnel(ctx context.Context, p identity.Peer, conn net.Conn) error
}

type tunnelServer struct {
	pb.UnimplementedTunnelServer
	deps TunnelAcceptor
}

func (s tunnelServer) Open(stream pb.Tunnel_OpenServer) error {
	ctx, cancel := context.WithCancel(stream.Context())
	defer cancel()
	conn := streamConn(stream, func(error) { cancel() })
	defer conn.Close()
	return s.deps.AcceptTunnel(ctx, callerOf(ctx).peer, conn)
}

// streamConn returns a connection over a stream, and calls ended with the error that ends the stream.
func streamConn(stream interface {
	Send(*pb.Bytes) error
	Recv() (*pb.Bytes, error)
}, ended func(error)) net.Conn {
	outer, inner := net.Pipe()
	go func() {
		defer inner.Close()
		for {
			m, err := stream.Recv()
			if err == nil {
				_, err = inner.Write(m.Value)
			}
			if err != nil {
				ended(err)
				return
			}
		}
	}()
	go func() {
		buf := make([]byte, tunnelBuffer)
		for {
			n, err := inner.Read(buf)
			if err != nil {
				ended(err)
				return
			}
			if stream.Send(&pb.Bytes{Value: buf[:n]}) != nil {
				return // Recv reports why
			}
		}
	}()
	return outer
}

// Tunnels keeps a tunnel open to each hub node until ctx ends, and returns a listener that yields them. The caller must
// accept connections until the listener is closed, which also ends the tunnels.
func (c *Client) Tunnels(ctx context.Context) net.Listener {
	l := &tunnelListener{conns: make(chan net.Conn)}
	l.ctx, l.cancel = context.WithCancel(ctx)
	go func() {
		var open sync.Map // of *hubNode
		for l.ctx.Err() == nil {
			c.mu.Lock()
			for _, n := range c.nodes {
				if _, running := open.LoadOrStore(n, nil); !running {
					go func() {
						defer open.Delete(n)
						l.run(n)
					}()
				}
			}
			c.mu.Unlock()
			retry.Sleep(l.ctx, tunnelRetry)
		}
	}()
	return l
}

type tunnelListener struct {
	ctx    context.Context
	cancel context.CancelFunc
	conns  chan net.Conn
}

// run opens one tunnel, and returns when it has ended.
func (l *tunnelListener) run(n *hubNode) {
	ctx, cancel := context.WithCancelCause(l.ctx)
	defer cancel(nil)
	stream, err := pb.NewTunnelClient(n.conns[calls]).Open(ctx)
	if err != nil {
		return
	}
	conn := streamConn(stream, cancel)
	select {
	case l.conns <- conn:
	case <-ctx.Done():
	}
	<-ctx.Done()
	conn.Close()
	if code := codeOf(l.ctx, context.Cause(ctx)); code == fabric.Unsupported || code == fabric.Denied {
		retry.Sleep(l.ctx, tunnelRetryRefused) // the spoke is revoked
	}
}

// Accept implements net.Listener.
func (l *tunnelListener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.conns:
		return conn, nil
	case <-l.ctx.Done():
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (l *tunnelListener) Close() error {
	l.cancel()
	return nil
}

// Addr implements net.Listener.
func (l *tunnelListener) Addr() net.Addr { return &net.UnixAddr{Net: "tunnel", Name: "hub"} }
