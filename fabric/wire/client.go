package wire

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/experimental"
	"google.golang.org/grpc/keepalive"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/internal/bufpool"
	pb "github.com/spokefs/spokefs/proto/spokefs/v1"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/transfer/delta"
	"github.com/spokefs/spokefs/storage/transfer/direct"
	"github.com/spokefs/spokefs/storage/transfer/slicing"
	"github.com/spokefs/spokefs/storage/transfer/wanlimit"
)

// Client is a spoke node's connection to the hub. It finds the hub node that leads each namespace. To each hub node it
// has one connection for renewals, recalls and acks, so that they never queue behind anything long, one for other
// calls, and several for content. It connects on demand and reconnects after a break. It is safe for concurrent use.
type Client struct {
	cfg   Config
	tls   *tls.Config
	gates *classLimiter

	tenantGates sync.Map // putGates by tenant

	count   counters
	gauge   linkGauge
	uploads uploadGate

	positions positions
	latest    latestProof

	mu    sync.Mutex // guards the fields below
	nodes []*hubNode // at least one
	spots map[string]*destination
}

// counters is what a client counts.
type counters struct {
	sent, received                                        atomic.Int64
	rawIn, storedIn, rawOut, storedOut, blobIn            atomic.Int64
	blobOut, dials                                        atomic.Int64
	messagesIn, messagesOut, shrunkIn, shrunkOut, notSent atomic.Int64
	unchangedIn, unchangedOut                             atomic.Int64
}

func (n *counters) countBlobIn(b storage.Blob) {
	n.blobIn.Add(1)
	n.rawIn.Add(slicing.RawSize(b))
	n.storedIn.Add(int64(len(b.Data)))
	n.unchangedIn.Add(int64(delta.Size(b) - len(b.Data)))
}

func (n *counters) countBlobOut(b storage.Blob) {
	n.blobOut.Add(1)
	n.rawOut.Add(int64(b.Ref.Len))
	n.storedOut.Add(int64(len(b.Data)))
	n.unchangedOut.Add(int64(delta.Size(b) - len(b.Data)))
}

func (n *counters) countDirectOut(blobs []storage.Blob) {
	for _, b := range blobs {
		n.countBlobOut(b)
	}
	n.messagesOut.Add(int64(storage.SizeOf(blobs)))
}

// Stats counts what a client has done, including its direct reads and writes. Bytes are measured on the sockets, including TLS. Raw
// and Stored are the uncompressed and the transferred size of blobs.
type Stats struct {
	Dials          int64
	Sent, Received int64
	BlobsIn        int64
	RawIn          int64
	StoredIn       int64
	BlobsOut       int64
	RawOut         int64
	StoredOut      int64

	MessagesIn, MessagesOut   int64 // bytes of all messages as transferred, blobs included
	ShrunkIn, ShrunkOut       int64 // bytes by which compression shrank the messages other than blobs
	NotSent                   int64 // raw bytes of blobs that the hub turned out to have
	UnchangedIn, UnchangedOut int64 // the part of Raw − Stored that deltas have saved
}

// Stats returns the counts.
func (c *Client) Stats() Stats {
	n := &c.count
	reads, writes := c.directStats()
	return Stats{Dials: n.dials.Load(),
		Sent: n.sent.Load() + reads.Sent + writes.Sent, Received: n.received.Load() + reads.Received + writes.Received,
		BlobsIn: n.blobIn.Load(), RawIn: n.rawIn.Load(), StoredIn: n.storedIn.Load(),
		BlobsOut: n.blobOut.Load(), RawOut: n.rawOut.Load(), StoredOut: n.storedOut.Load(),
		MessagesIn: n.messagesIn.Load(), MessagesOut: n.messagesOut.Load(),
		ShrunkIn: n.shrunkIn.Load(), ShrunkOut: n.shrunkOut.Load(), NotSent: n.notSent.Load(),
		UnchangedIn: n.unchangedIn.Load(), UnchangedOut: n.unchangedOut.Load()}
}

func (c *Client) directStats() (reads, writes direct.Stats) {
	if c.cfg.DirectReader != nil {
		reads = c.cfg.DirectReader.Stats()
	}
	if c.cfg.DirectWriter != nil {
		writes = c.cfg.DirectWriter.Stats()
	}
	return reads, writes
}

// Dial returns a client of the hub whose nodes are at addrs (host:port). It discovers other hub nodes when they lead,
// and connects on first use. tlsConfig comes from identity.ClientTLS.
func Dial(cfg Config, tlsConfig *tls.Config, addrs ...string) (*Client, error) {
	c := &Client{cfg: cfg.WithDefaults(), tls: tlsConfig, spots: map[string]*destination{}}
	c.gates = &classLimiter{conns: c.fetchConns}
	c.uploads.conns = c.uploadConns
	if err := c.SetHubs(addrs); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// SetHubs replaces the list of hub nodes. Calls in progress at removed nodes fail and may be retried.
func (c *Client) SetHubs(addrs []string) error {
	if len(addrs) == 0 || len(addrs) > maxHubs {
		return &fabric.Error{Op: "dial", Code: fabric.Invalid, Err: fmt.Errorf("%d addresses of the hub", len(addrs))}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, addr := range addrs {
		if _, err := c.nodeLocked(addr); err != nil {
			return &fabric.Error{Op: "dial", Code: fabric.Invalid, Err: err}
		}
	}
	var kept, gone []*hubNode
	for _, n := range c.nodes {
		if slices.Contains(addrs, n.addr) {
			kept = append(kept, n)
		} else {
			gone = append(gone, n)
		}
	}
	c.nodes = kept
	for ns, s := range c.spots {
		if slices.Contains(gone, s.node) {
			c.setLeaderLocked(ns, kept[0])
		}
	}
	for _, n := range gone {
		n.close()
	}
	return nil
}

// dial creates a hubNode and its usual connections, which are opened when they are first used.
func (c *Client) dial(addr string) (*hubNode, error) {
	n := &hubNode{addr: addr, ours: c.cfg.Speaks}
	for i := range n.conns {
		cc, err := c.newConn(addr, 0) // never idle
		if err != nil {
			n.close()
			return nil, err
		}
		n.conns[i] = cc
	}
	return n, nil
}

func (n *hubNode) close() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.closed = true
	var errs []error
	for _, cc := range n.conns {
		if cc != nil {
			errs = append(errs, cc.Close())
		}
	}
	for _, l := range n.lanes {
		errs = append(errs, l.conn.Close())
	}
	return errors.Join(errs...)
}

// firstBackoff is the pause after a first failed attempt to connect.
const firstBackoff = 50 * time.Millisecond

// connectTime limits one attempt to connect, including its TLS handshake.
const connectTime = 5 * time.Second

func (c *Client) newConn(addr string, idle time.Duration) (*grpc.ClientConn, error) {
	return grpc.NewClient("passthrough:///"+addr,
		grpc.WithTransportCredentials(newBatchingTLS(c.tls, c.cfg.Buffer)), grpc.WithPerRPCCredentials(&c.latest),
		grpc.WithContextDialer(c.connect), grpc.WithChainUnaryInterceptor(c.limitUnary, compressRequest),
		grpc.WithStreamInterceptor(c.limitStream), grpc.WithStatsHandler(clientMeter{&c.count}),
		grpc.WithStaticStreamWindowSize(c.cfg.Window), grpc.WithStaticConnWindowSize(c.cfg.Window),
		grpc.WithReadBufferSize(0), grpc.WithWriteBufferSize(c.cfg.Buffer),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxMessage), grpc.MaxCallSendMsgSize(maxMessage)),
		grpc.WithMaxHeaderListSize(maxHeader),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: c.cfg.Keepalive, Timeout: c.cfg.Keepalive, PermitWithoutStream: true}),
		grpc.WithConnectParams(grpc.ConnectParams{MinConnectTimeout: connectTime,
			Backoff: backoff.Config{BaseDelay: firstBackoff, Multiplier: 1.6, Jitter: 0.2, MaxDelay: c.cfg.MaxBackoff}}),
		experimental.WithBufferPool(&bufpool.Shared), grpc.WithIdleTimeout(idle), grpc.WithDisableServiceConfig(), grpc.WithNoProxy(),
	)
}

// connect dials a connection whose bytes are counted.
func (c *Client) connect(ctx context.Context, addr string) (net.Conn, error) {
	conn, err := c.cfg.Dialer(ctx, addr)
	if err != nil {
		return nil, err
	}
	c.count.dials.Add(1)
	return &counted{Conn: conn, n: &c.count, gauge: &c.gauge, limiter: c.cfg.Limiter}, nil
}

// counted counts the bytes of a connection.
type counted struct {
	net.Conn
	n       *counters
	gauge   *linkGauge
	limiter *wanlimit.Limiter // may be nil
}

func (c *counted) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.n.received.Add(int64(n))
	c.gauge.noteBytes(time.Now(), 0, n)
	if c.limiter != nil {
		c.limiter.Received(n)
	}
	return n, err
}

func (c *counted) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p)
	c.n.sent.Add(int64(n))
	c.gauge.noteBytes(time.Now(), n, 0)
	if c.limiter != nil {
		c.limiter.Sent(n)
	}
	return n, err
}

// Close closes the connections, which ends all calls in progress. Sessions stay open until they expire.
func (c *Client) Close() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	var errs []error
	for _, n := range c.nodes {
		errs = append(errs, n.close())
	}
	for _, s := range c.spots {
		s.end()
	}
	if c.cfg.DirectReader != nil {
		c.cfg.DirectReader.Close()
	}
	if c.cfg.DirectWriter != nil {
		c.cfg.DirectWriter.Close()
	}
	return errors.Join(errs...)
}

// service returns the calls that go to whichever node leads a namespace.
func (c *Client) service(ns string) pb.FabricClient { return pb.NewFabricClient(route{c, ns, calls}) }

// Site returns the portals and keys that this node's spoke may serve, as JSON.
func (c *Client) Site(ctx context.Context) ([]byte, error) {
	r, err := c.service("").Site(ctx, &pb.SiteRequest{})
	if err != nil {
		return nil, fromStatus(ctx, "site", err)
	}
	return r.Site, nil
}

// Connect opens a session with a namespace; old is as in spoke.Connector.
func (c *Client) Connect(
	ctx context.Context, ns string, old namespace.Ticket,
) (*Conn, namespace.Info, namespace.Ticket, rights.Lease, error) {
	fail := func(err error) (*Conn, namespace.Info, namespace.Ticket, rights.Lease, error) {
		return nil, namespace.Info{}, namespace.Ticket{}, rights.Lease{}, err
	}
	req := &pb.ConnectRequest{Namespace: ns, Speaks: &pb.HelloRequest{Min: c.cfg.Speaks.Min, Max: c.cfg.Speaks.Max}}
	if old.Epoch != 0 {
		req.Old = namespace.AppendTicket(nil, &old)
	}
	r, err := c.service(ns).Connect(c.positions.present(ctx, ns), req)
	if err != nil {
		return fail(fromStatus(ctx, "connect", err))
	}
	t, err := namespace.DecodeTicket(r.Ticket)
	if err != nil {
		return fail(err)
	}
	info, err := namespace.DecodeInfo(r.Info)
	if err != nil {
		return fail(err)
	}
	return c.conn(ns, t), info, t, getLease(r.Lease), nil
}

// Resume returns the session of a ticket from an earlier process or client. It returns Fenced if the session has ended,
// and Denied if it is not this node's.
func (c *Client) Resume(ctx context.Context, ns string, t namespace.Ticket) (*Conn, error) {
	conn := c.conn(ns, t)
	if _, err := conn.fabric.Resume(conn.with(ctx), &pb.ResumeRequest{}); err != nil {
		return nil, fromStatus(ctx, "resume", err)
	}
	return conn, nil
}
