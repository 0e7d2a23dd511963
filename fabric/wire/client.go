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
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/keepalive"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/identity"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	pb "github.com/spokefs/spokefs/proto/spokefs/v1"
	"github.com/spokefs/spokefs/storage"
)

// Client is a spoke node's end. It finds out which node of the hub leads a namespace. To each that it
// needs, renewals, recalls and acks have a connection of their own, where they wait for nothing that is
// long (A14); so have the other calls, and content has several. They are made when they are needed, and
// again after a break. Calls may overlap.
type Client struct {
	cfg   Config
	tls   *tls.Config
	gates *gates
	count counters

	positions positions

	mu    sync.Mutex // guards what follows
	nodes []*hubNode // at least one
	spots map[string]*spot
}

// counters is what a client counts.
type counters struct {
	sent, received                             atomic.Int64
	rawIn, storedIn, rawOut, storedOut, blobIn atomic.Int64
	blobOut, dials                             atomic.Int64
}

// Stats is what a client has done since it was made. Bytes are as on the sockets, TLS and all;
// Raw and Stored tell what blobs are worth unpacked from what was sent of them.
type Stats struct {
	Dials          int64
	Sent, Received int64
	BlobsIn        int64
	RawIn          int64
	StoredIn       int64
	BlobsOut       int64
	RawOut         int64
	StoredOut      int64
}

// Stats gives the counts.
func (c *Client) Stats() Stats {
	n := &c.count
	return Stats{Dials: n.dials.Load(), Sent: n.sent.Load(), Received: n.received.Load(),
		BlobsIn: n.blobIn.Load(), RawIn: n.rawIn.Load(), StoredIn: n.storedIn.Load(),
		BlobsOut: n.blobOut.Load(), RawOut: n.rawOut.Load(), StoredOut: n.storedOut.Load()}
}

// Dial makes a client of the hub whose nodes are at addrs (host:port), one or more; those that it does
// not name are found when they lead. It connects nothing yet. tlsConfig is identity.ClientTLS's.
func Dial(cfg Config, tlsConfig *tls.Config, addrs ...string) (*Client, error) {
	c := &Client{cfg: cfg.WithDefaults(), tls: tlsConfig, gates: newGates(), spots: map[string]*spot{}}
	if err := c.SetHubs(addrs); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// SetHubs says which nodes the hub has now. What is under way at others ends, and may be made again.
func (c *Client) SetHubs(addrs []string) error {
	if len(addrs) == 0 || len(addrs) > maxHubs {
		return &fabric.Error{Op: "dial", Code: fabric.Invalid, Err: fmt.Errorf("%d addresses of the hub", len(addrs))}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, addr := range addrs {
		if _, err := c.nodeOf(addr); err != nil {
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
			c.moveTo(ns, kept[0])
		}
	}
	for _, n := range gone {
		n.close()
	}
	return nil
}

// lane is a connection for content.
type lane struct {
	conn   *grpc.ClientConn
	chunks pb.ChunksClient
	busy   atomic.Int64 // transfers under way
	ahead  atomic.Int64 // those of them that fetch ahead of readers
}

func (l *lane) count(c storage.Class, change int64) {
	l.busy.Add(change)
	if isAhead(c) {
		l.ahead.Add(change)
	}
}

func (l *lane) leave(c storage.Class) { l.count(c, -1) }

// dial makes a node with its connections.
func (c *Client) dial(addr string) (*hubNode, error) {
	n := &hubNode{addr: addr, ours: c.cfg.Speaks}
	for range content + c.cfg.ContentConns {
		cc, err := c.newConn(addr)
		if err != nil {
			n.close()
			return nil, err
		}
		n.conns = append(n.conns, cc)
	}
	for _, cc := range n.conns[content:] {
		n.lanes = append(n.lanes, &lane{conn: cc, chunks: pb.NewChunksClient(cc)})
	}
	return n, nil
}

func (n *hubNode) close() error {
	var errs []error
	for _, cc := range n.conns {
		errs = append(errs, cc.Close())
	}
	return errors.Join(errs...)
}

func (c *Client) newConn(addr string) (*grpc.ClientConn, error) {
	return grpc.NewClient("passthrough:///"+addr,
		grpc.WithTransportCredentials(credentials.NewTLS(c.tls)),
		grpc.WithContextDialer(c.connect), grpc.WithUnaryInterceptor(compressRequest),
		grpc.WithStaticStreamWindowSize(c.cfg.Window), grpc.WithStaticConnWindowSize(c.cfg.Window),
		grpc.WithReadBufferSize(c.cfg.Buffer), grpc.WithWriteBufferSize(c.cfg.Buffer),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxMessage), grpc.MaxCallSendMsgSize(maxMessage)),
		grpc.WithMaxHeaderListSize(maxHeader),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: c.cfg.Keepalive, Timeout: c.cfg.Keepalive, PermitWithoutStream: true}),
		grpc.WithConnectParams(grpc.ConnectParams{MinConnectTimeout: 5 * time.Second,
			Backoff: backoff.Config{BaseDelay: 50 * time.Millisecond, Multiplier: 1.6, Jitter: 0.2, MaxDelay: c.cfg.MaxBackoff}}),
		grpc.WithIdleTimeout(0), grpc.WithDisableServiceConfig(), grpc.WithNoProxy(),
	)
}

// connect dials and counts.
func (c *Client) connect(ctx context.Context, addr string) (net.Conn, error) {
	conn, err := c.cfg.Dialer(ctx, addr)
	if err != nil {
		return nil, err
	}
	c.count.dials.Add(1)
	return &counted{Conn: conn, n: &c.count}, nil
}

// counted counts the bytes of a connection.
type counted struct {
	net.Conn
	n *counters
}

func (c *counted) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.n.received.Add(int64(n))
	return n, err
}

func (c *counted) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p)
	c.n.sent.Add(int64(n))
	return n, err
}

// Close ends the connections, and so all calls under way; sessions stay open until they expire.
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
	return errors.Join(errs...)
}

// service gives the calls that go to whichever node leads a namespace.
func (c *Client) service(ns string) pb.FabricClient { return pb.NewFabricClient(route{c, ns, calls}) }

// Site is what this node's spoke may show, as JSON.
func (c *Client) Site(ctx context.Context) ([]byte, error) {
	r, err := c.service("").Site(ctx, &pb.SiteRequest{})
	if err != nil {
		return nil, fromStatus(ctx, "site", err)
	}
	return r.Site, nil
}

// Connect opens a session with a namespace; old is as in spoke.Connector.
func (c *Client) Connect(ctx context.Context, ns string, old namespace.Ticket) (*Conn, namespace.Info, namespace.Ticket, rights.Lease, error) {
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

// Resume gives the session of a ticket that an earlier process or client had. Fenced: it has ended;
// Denied: it is not this node's.
func (c *Client) Resume(ctx context.Context, ns string, t namespace.Ticket) (*Conn, error) {
	conn := c.conn(ns, t)
	if _, err := conn.fabric.Resume(conn.with(ctx), &pb.ResumeRequest{}); err != nil {
		return nil, fromStatus(ctx, "resume", err)
	}
	return conn, nil
}

// ready waits until a connection is there again, for as long as Patience.
func (c *Client) ready(ctx context.Context, cc *grpc.ClientConn) bool {
	ctx, cancel := context.WithTimeout(ctx, c.cfg.Patience)
	defer cancel()
	for {
		state := cc.GetState()
		if state == connectivity.Ready {
			return true
		}
		cc.Connect()
		if !cc.WaitForStateChange(ctx, state) {
			return false
		}
	}
}

// Join makes node a node of the token's spoke: it asks the hub that the token names, whose
// authority must be the pinned one, for a certificate. The key never leaves this process. Denied:
// the token is not good, or not any more; Unavailable: the hub cannot be reached, or is not the one.
func Join(ctx context.Context, cfg Config, token identity.Token, node string) (*identity.Identity, error) {
	key, csr, err := identity.NewKeyAndCSR()
	if err != nil {
		return nil, err
	}
	c, err := Dial(cfg, identity.JoinTLS(token.Pin), token.Hub)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	r, err := c.service("").Join(ctx, &pb.JoinRequest{Secret: token.Secret, Spoke: token.Spoke, Node: node, Csr: csr})
	if err != nil {
		return nil, fromStatus(ctx, "join", err)
	}
	id, err := identity.New(key, r.Cert, r.Ca)
	if err != nil {
		return nil, err
	}
	if err := id.Fits(token, node); err != nil {
		return nil, err
	}
	return id, nil
}

// JoinHub makes this machine a node of the hub that the token names: it is told who the node is, and
// gives the hub's authority, key and all, and the name under which the hub owns its bucket. Errors are
// those of Join.
func JoinHub(ctx context.Context, cfg Config, token identity.Token, member []byte) (authority []byte, cluster string, err error) {
	c, err := Dial(cfg, identity.JoinTLS(token.Pin), token.Hub)
	if err != nil {
		return nil, "", err
	}
	defer c.Close()
	r, err := c.service("").JoinHub(ctx, &pb.JoinHubRequest{Secret: token.Secret, Member: member})
	if err != nil {
		return nil, "", fromStatus(ctx, "join hub", err)
	}
	return r.Authority, r.Cluster, nil
}
