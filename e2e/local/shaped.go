package local

import (
	"context"
	"io"
	"log/slog"
	"net"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc/encoding"

	"github.com/spokefs/spokefs/fabric/identity"
	"github.com/spokefs/spokefs/fabric/spoke"
	"github.com/spokefs/spokefs/fabric/wire"
	"github.com/spokefs/spokefs/storage/disk"
	"github.com/spokefs/spokefs/storage/transfer/direct"
)

// The wire's compressor creates a channel on first use, which must not belong to one test's synctest bubble.
func init() {
	w, err := encoding.GetCompressor("zstd").Compress(io.Discard)
	if err == nil {
		_, err = w.Write([]byte{0})
	}
	if err != nil || w.Close() != nil {
		panic("cannot start the wire's compressor")
	}
}

// ParseShape parses a link such as "40ms,200mbit", for tests that may not import package wire.
func ParseShape(t testing.TB, s string) wire.Shape {
	shape, err := wire.ParseShape(s)
	if err != nil {
		t.Fatal(err)
	}
	return shape
}

// Shaped starts a spoke that reaches the hub by gRPC and TLS over a simulated link, with a cache of the given size. It
// uses no sockets, so in a testing/synctest bubble transfers take exactly as long as the link and the protocol make them.
// If Hub.Wire sets a Window, that is also what each connection holds.
func (h *Hub) Shaped(name string, cfg spoke.Config, shape wire.Shape, cacheBytes int64) *Spoke {
	h.t.Helper()
	return h.shaped(name, cfg, shape, cacheBytes, nil)
}

// shaped is Shaped for a spoke that reads the bucket directly, unless bucket is nil.
func (h *Hub) shaped(name string, cfg spoke.Config, shape wire.Shape, cacheBytes int64, bucket *pipeListener) *Spoke {
	h.t.Helper()
	l := newPipeListener()
	h.serveOn(l)
	token, err := identity.NewToken("hub:1", name, h.ca.Pin())
	h.must(err)
	id, err := wire.Join(h.ctx, wire.Config{Dialer: l.dial}, token, "n1")
	h.must(err)
	link := h.Wire
	link.Dialer = dialWithWindow(shape, int(link.Window), func(ctx context.Context, addr string) (net.Conn, error) {
		if addr == bucketAddr {
			return bucket.dial(ctx, addr)
		}
		return l.dial(ctx, addr)
	})
	if bucket != nil {
		link.DirectReader = direct.NewReader(direct.Deps{Dial: link.Dialer, Log: slog.New(slog.DiscardHandler)})
		link.DirectReader.Allow([]string{"main"})
	}
	r := &wired{dialer: func() (*wire.Client, error) { return wire.Dial(link, identity.ClientTLS(id), token.Hub) }}
	h.must(r.dial())
	h.t.Cleanup(func() {
		r.cut()
		time.Sleep(2 * shape.RTT) // the link delivers what is still on its way
	})
	dir, err := disk.OS(h.t.TempDir())
	h.must(err)
	return h.startSpoke(&Spoke{hub: h, cfg: cfg, dir: dir, connector: r, cacheBytes: cacheBytes})
}

// Traffic returns what a spoke from Shaped or Remote has sent and received.
func (s *Spoke) Traffic() wire.Stats { return s.connector.(*wired).client.Stats() }

// pipeListener accepts connections within this process.
type pipeListener struct {
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func newPipeListener() *pipeListener {
	return &pipeListener{conns: make(chan net.Conn), closed: make(chan struct{})}
}

func (l *pipeListener) dial(ctx context.Context, _ string) (net.Conn, error) {
	near, far := net.Pipe()
	select {
	case l.conns <- far:
		return near, nil
	case <-l.closed:
		return nil, net.ErrClosed
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// Accept implements net.Listener.
func (l *pipeListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (l *pipeListener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

// Addr implements net.Listener.
func (l *pipeListener) Addr() net.Addr { return &net.TCPAddr{} }
