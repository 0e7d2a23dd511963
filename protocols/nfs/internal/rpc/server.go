package rpc

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/spokefs/spokefs/internal/retry"
	"github.com/spokefs/spokefs/protocols/nfs/internal/xdr"
)

// Config holds the limits of a Server. All but Trust must be set; nfs.Config describes them.
type Config struct {
	MaxRecord, MaxFragments             int
	Outstanding, PerClient, Connections int
	Memory                              int64
	Stuck, RecordTime                   time.Duration
	// Trust is called for each new connection. Without it all are believed.
	Trust func(context.Context, net.Conn) Trust
}

// Server serves connections. All its listeners share one memory budget and one limit on connections.
type Server struct {
	cfg      Config
	log      *slog.Logger
	mem      *Memory
	requests sync.Pool // of *Request, each with the memory of its last reply
	floating floatingConns

	mu      sync.Mutex // guards what follows
	clients map[netip.Addr]*address
	total   int
}

// NewServer starts nothing.
func NewServer(cfg Config, log *slog.Logger) *Server {
	return &Server{
		cfg: cfg, log: log, mem: newMemory(cfg.MaxRecord, cfg.Memory), clients: map[netip.Addr]*address{},
		requests: sync.Pool{New: func() any { return &Request{Out: xdr.Encoder{Buf: make([]byte, 0, 320)}} }},
	}
}

// NewRequest returns a request that has no connection, as for a datagram.
func (s *Server) NewRequest(from netip.Addr) *Request {
	return &Request{Mem: s.mem, From: from}
}

// Answerer makes the reply to one record in r.Out, whose first MarkSize bytes are left for the
// record mark; it returns false if the record gets no reply, which closes the connection.
type Answerer func(ctx context.Context, r *Request, record []byte) bool

// Listen accepts connections and serves them.
func (s *Server) Listen(ctx context.Context, l net.Listener, answer Answerer) error {
	stop := context.AfterFunc(ctx, func() { l.Close() })
	defer stop()
	defer l.Close()
	// connCtx is for the connections. An error of Accept is judged by ctx, which is done before l is closed, whereas
	// a derived context may be done only afterwards.
	connCtx, cancel := context.WithCancel(ctx)
	var done sync.WaitGroup
	defer done.Wait()
	defer cancel()
	for pause := time.Duration(0); ; {
		c, err := l.Accept()
		if err != nil {
			if ctx.Err() != nil {
				return nil
			}
			if errors.Is(err, net.ErrClosed) {
				return err
			}
			// A temporary error, such as too many open files.
			pause = min(max(2*pause, 5*time.Millisecond), time.Second)
			s.log.Warn("nfs: accept failed; will retry", "error", err, "pause", pause)
			retry.Sleep(ctx, pause)
			continue
		}
		pause = 0
		from := AddrOf(c.RemoteAddr())
		if !s.enter(from) {
			s.log.Warn("nfs: too many connections", "client", from)
			c.Close()
			continue
		}
		done.Go(func() {
			defer s.leave(from)
			defer s.floating.watch(c)()
			s.Serve(connCtx, c, from, answer)
		})
	}
}

// ServePackets answers datagrams, one after the other: the answers need no I/O.
func ServePackets(ctx context.Context, udp net.PacketConn, answer func(out, in []byte, from netip.Addr) ([]byte, bool)) error {
	stop := context.AfterFunc(ctx, func() { udp.Close() })
	defer stop()
	defer udp.Close()
	in := make([]byte, 2048)
	out := make([]byte, 0, 256)
	for {
		n, from, err := udp.ReadFrom(in)
		if err != nil {
			if ctx.Err() != nil {
				return nil
			}
			return err
		}
		if reply, ok := answer(out, in[:n], AddrOf(from)); ok {
			udp.WriteTo(reply, from) // a lost answer is asked for again
		}
	}
}

// PortOf returns the port of a network address, or 0.
func PortOf(a net.Addr) uint16 {
	p, _ := netip.ParseAddrPort(a.String())
	return p.Port()
}

// AddrOf returns the IP address of a network address, if it has one.
func AddrOf(a net.Addr) netip.Addr {
	p, err := netip.ParseAddrPort(a.String())
	if err != nil {
		return netip.Addr{}
	}
	return p.Addr().Unmap()
}
