package wire

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"iter"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/net/netutil"
	"google.golang.org/grpc"
	"google.golang.org/grpc/experimental"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/peer"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/identity"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/startlist"
	"github.com/spokefs/spokefs/fabric/survey"
	"github.com/spokefs/spokefs/fabric/wire/internal/bulk"
	"github.com/spokefs/spokefs/internal/bufpool"
	pb "github.com/spokefs/spokefs/proto/spokefs/v1"
	"github.com/spokefs/spokefs/storage/transfer"
)

// Session is the hub's side of one node's session. spoke.Hub documents the methods.
type Session interface {
	Renew(ctx context.Context, dropped fabric.Term, open []fabric.Ino) (rights.Lease, error)
	Acquire(ctx context.Context, w []rights.Want) ([]rights.Grant, []namespace.Inode, error)
	Lookup(ctx context.Context, dir fabric.Ino, path []string, want int) ([]rights.Grant, []namespace.Found, error)
	List(ctx context.Context, dir fabric.Ino, from fabric.Pos, n int) ([]rights.Grant, []namespace.Dirent, bool, error)
	Access(ctx context.Context, q namespace.AccessQuery) (namespace.AccessPage, error)
	Peek(ctx context.Context, inos []fabric.Ino) ([]namespace.Inode, error)
	Survey(ctx context.Context, q survey.Query) (survey.Page, error)
	FindStart(ctx context.Context, q startlist.Query) (startlist.Answer, error)
	AddStart(ctx context.Context, l startlist.List) error
	Release(ctx context.Context, g []rights.Grant) error
	Events(ctx context.Context) iter.Seq2[rights.Message, error]
	Ack(ctx context.Context, a []rights.Ack) error
	Apply(ctx context.Context, c namespace.Command) ([]rights.Grant, namespace.Result, error)
	Await(ctx context.Context, ino fabric.Ino, locks []fabric.Lock) error
	StatFS(ctx context.Context, dir fabric.Ino) (fabric.Usage, error)
	Close(ctx context.Context) error
	// Blobs is the namespace's content as this session may use it.
	Blobs() transfer.Blobs
}

// Deps is what a server needs from the hub. The peer is authenticated, and Deps decides what it may do and returns
// Denied otherwise. A node that does not lead the namespace returns Elsewhere, or Unavailable if it knows no leader. It
// must be safe for concurrent use.
type Deps interface {
	AccessLog
	Disks
	Fence
	FrontEndHelper
	Guard
	JournalCopies
	Locator
	PackRegistrar
	Positioner
	SignInChecker
	TrafficRecorder
	TunnelAcceptor

	// Greet returns Unsupported if the cluster version is too new for a node, which then makes no further call.
	Greet(speaks fabric.Versions) error
	// Join issues the certificate of a node whose token has this hash (identity.HashSecret). It returns Denied if the
	// token is unknown, used up, expired or for another spoke.
	Join(ctx context.Context, secretHash [32]byte, spoke, node string, csr []byte) (cert, ca []byte, err error)
	// JoinHub admits a new hub node, which member describes in JSON. It returns the hub's certificate authority,
	// including its key, and the name under which the hub owns its bucket. It returns Denied as Join does.
	JoinHub(ctx context.Context, secretHash [32]byte, member []byte) (authority []byte, cluster string, err error)
	// Certify issues a node's next certificate. r is not verified yet. It returns Denied if the node is unknown or
	// removed.
	Certify(ctx context.Context, r identity.Renewal) (cert []byte, err error)
	// Site returns what the peer's spoke may serve, as JSON.
	Site(ctx context.Context, p identity.Peer) ([]byte, error)
	// Open starts a session of p with a namespace; old is as in spoke.Connector. It returns Unsupported if p does not
	// support the cluster version.
	Open(
		ctx context.Context, p identity.Peer, speaks fabric.Versions, ns string, old namespace.Ticket,
	) (Session, namespace.Ticket, namespace.Info, rights.Lease, error)
	// Resume returns the session of a ticket. It returns Denied if the ticket is not p's or access was withdrawn, and
	// Fenced if the session has ended. The server also calls it at each renewal, so withdrawn access ends then at the
	// latest.
	Resume(ctx context.Context, p identity.Peer, ns string, t namespace.Ticket) (Session, error)
	// Content returns the blobs of a ticket's session at a node that does not lead. Its errors are those of Resume.
	Content(ctx context.Context, p identity.Peer, ns string, t namespace.Ticket) (transfer.Blobs, error)
}

// Server is the hub's end.
type Server struct {
	cfg     Config
	deps    Deps
	grpc    *grpc.Server
	meter   serverMeter
	serving context.Context  // ends when Serve returns
	now     func() time.Time // the clock by which certificates expire

	mu    sync.Mutex // guards known and followed
	known map[sessionKey]*cachedSession
	// followed has the sessions that this node serves content to without leading. Each call is authorized again, and only
	// the limits on its transfers come from here.
	followed map[sessionKey]*cachedSession

	uploads       uploadMemory
	introductions introductions
}

// NewServer returns a server that is not serving yet. tlsConfig comes from identity.ServerTLS, and must allow clients
// without a certificate if nodes are to join. It fails if a method has no authorization rule.
func NewServer(cfg Config, tlsConfig *tls.Config, deps Deps) (*Server, error) {
	cfg = cfg.WithDefaults()
	s := &Server{cfg: cfg, deps: deps, now: tlsConfig.Time, known: map[sessionKey]*cachedSession{}}
	s.followed = map[sessionKey]*cachedSession{}
	s.uploads = newUploadMemory(cfg.UploadMemory, cfg.SessionMemory)
	if s.now == nil {
		s.now = time.Now
	}
	s.meter = newServerMeter(s)
	tlsConfig = tlsConfig.Clone()
	tlsConfig.NextProtos = append(slices.Clip(tlsConfig.NextProtos), bulk.Protocol) // gRPC adds its own
	s.grpc = grpc.NewServer(
		grpc.Creds(newAnonLimiter(bulkAcceptor{newBatchingTLS(tlsConfig, cfg.Buffer), s}, cfg.MaxStrangers)),
		grpc.ChainUnaryInterceptor(s.meter.unary, s.unary), grpc.ChainStreamInterceptor(s.meter.stream, s.stream),
		grpc.StaticStreamWindowSize(cfg.Window), grpc.StaticConnWindowSize(cfg.Window),
		grpc.ReadBufferSize(0), grpc.WriteBufferSize(cfg.Buffer),
		experimental.BufferPool(&bufpool.Shared), grpc.MaxRecvMsgSize(maxMessage), grpc.MaxSendMsgSize(maxMessage),
		grpc.MaxHeaderListSize(maxHeader), grpc.MaxConcurrentStreams(maxStreams),
		grpc.ConnectionTimeout(cfg.Handshake),
		grpc.NumStreamWorkers(maxStreams/2), // they keep their grown stacks; further calls get goroutines
		grpc.KeepaliveParams(keepalive.ServerParameters{Time: cfg.Keepalive, Timeout: cfg.Keepalive,
			MaxConnectionAge: cfg.MaxAge, MaxConnectionAgeGrace: ageGrace}),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: cfg.Keepalive / 2, PermitWithoutStream: true}),
	)
	pb.RegisterFabricServer(s.grpc, fabricServer{s: s})
	pb.RegisterChunksServer(s.grpc, chunksServer{s: s})
	pb.RegisterPacksServer(s.grpc, packsServer{deps: deps})
	pb.RegisterTunnelServer(s.grpc, tunnelServer{deps: deps})
	pb.RegisterTrafficServer(s.grpc, trafficServer{deps: deps})
	pb.RegisterJournalsServer(s.grpc, journalsServer{deps: deps})
	pb.RegisterUsersServer(s.grpc, usersServer{deps: deps})
	pb.RegisterFrontEndsServer(s.grpc, frontEndsServer{deps: deps})
	pb.RegisterAccessLogServer(s.grpc, accessLogServer{deps: deps})
	pb.RegisterDisksServer(s.grpc, disksServer{deps: deps})
	pb.RegisterBucketServer(s.grpc, bucketServer{deps: deps})
	if err := checkMethodRules(s.grpc.GetServiceInfo(), methods); err != nil {
		return nil, err
	}
	return s, nil
}

// Serve answers calls until ctx ends, and then ends those in progress and returns nil. Call it only once.
func (s *Server) Serve(ctx context.Context, l net.Listener) error {
	serving, end := context.WithCancel(context.Background())
	defer end()
	s.serving = serving
	stop := context.AfterFunc(ctx, s.grpc.Stop)
	defer stop()
	defer s.grpc.Stop() // the listener may fail first
	err := s.grpc.Serve(netutil.LimitListener(l, s.cfg.MaxConns))
	if ctx.Err() != nil || errors.Is(err, grpc.ErrServerStopped) {
		return nil
	}
	return err
}

// role says who may call a method.
type role uint8

// chunksPrefix begins the methods that move content.
const chunksPrefix = "/spokefs.v1.Chunks/"

const (
	anyone role = iota + 1 // also without a certificate
	node                   // a spoke node
	owner                  // a spoke node with the ticket of one of its sessions
)

// methods says who may call each method. A method that is not listed cannot be served.
var methods = map[string]role{
	pb.Fabric_Hello_FullMethodName:            anyone,
	pb.Fabric_Join_FullMethodName:             anyone,
	pb.Fabric_JoinHub_FullMethodName:          anyone,
	pb.Fabric_Certify_FullMethodName:          anyone,
	pb.Fabric_Site_FullMethodName:             node,
	pb.Users_SignIn_FullMethodName:            node,
	pb.FrontEnds_Raise_FullMethodName:         node,
	pb.AccessLog_Store_FullMethodName:         node,
	pb.FrontEnds_Snapshots_FullMethodName:     node,
	pb.FrontEnds_RestoreQuota_FullMethodName:  node,
	pb.FrontEnds_UndoSnapshot_FullMethodName:  node,
	pb.FrontEnds_SnapshotRoots_FullMethodName: node,
	pb.FrontEnds_KeysUsed_FullMethodName:      node,
	pb.Traffic_Last_FullMethodName:            node,
	pb.Disks_Purges_FullMethodName:            node,
	pb.Disks_Key_FullMethodName:               node,
	pb.Journals_Copy_FullMethodName:           node,
	pb.Tunnel_Open_FullMethodName:             node,
	pb.Fabric_Connect_FullMethodName:          node,
	pb.Fabric_Resume_FullMethodName:           owner,
	pb.Fabric_Renew_FullMethodName:            owner,
	pb.Fabric_Acquire_FullMethodName:          owner,
	pb.Fabric_Lookup_FullMethodName:           owner,
	pb.Fabric_List_FullMethodName:             owner,
	pb.Fabric_Peek_FullMethodName:             owner,
	pb.Fabric_Access_FullMethodName:           owner,
	pb.Fabric_Survey_FullMethodName:           owner,
	pb.Fabric_FindStart_FullMethodName:        owner,
	pb.Fabric_AddStart_FullMethodName:         owner,
	pb.Fabric_Release_FullMethodName:          owner,
	pb.Fabric_Events_FullMethodName:           owner,
	pb.Fabric_Ack_FullMethodName:              owner,
	pb.Fabric_Apply_FullMethodName:            owner,
	pb.Fabric_Pipeline_FullMethodName:         owner,
	pb.Fabric_Await_FullMethodName:            owner,
	pb.Fabric_StatFS_FullMethodName:           owner,
	pb.Fabric_Close_FullMethodName:            owner,
	pb.Chunks_Fetch_FullMethodName:            owner,
	pb.Chunks_FetchRange_FullMethodName:       owner,
	pb.Chunks_Put_FullMethodName:              owner,
	pb.Chunks_Missing_FullMethodName:          owner,
	pb.Bucket_Locate_FullMethodName:           owner,
	pb.Packs_Begin_FullMethodName:             owner,
	pb.Packs_Sign_FullMethodName:              owner,
	pb.Packs_End_FullMethodName:               owner,
}

// checkMethodRules checks that every registered method is in methods.
func checkMethodRules(services map[string]grpc.ServiceInfo, table map[string]role) error {
	for name, info := range services {
		for _, m := range info.Methods {
			if table["/"+name+"/"+m.Name] == 0 {
				return &fabric.Error{Op: "wire", Code: fabric.Internal, Err: fmt.Errorf("no authorization rule for /%s/%s", name, m.Name)}
			}
		}
	}
	return nil
}

// caller identifies the peer and session of a call. The interceptors put it in the context.
type caller struct {
	peer    identity.Peer
	ns      string // of the session
	key     sessionKey
	session Session        // nil for content at a node that does not lead
	blobs   transfer.Blobs // only for the Chunks service
	out     *sendOrder     // of the cached session
}

type callerKey struct{}

func callerOf(ctx context.Context) caller {
	c, _ := ctx.Value(callerKey{}).(caller)
	return c
}

// admit authorizes a call.
func (s *Server) admit(ctx context.Context, method string) (context.Context, error) {
	if err := s.checkProof(ctx); err != nil {
		return nil, err
	}
	role := methods[method]
	if role == anyone {
		return ctx, nil
	}
	if role == 0 {
		return nil, fabric.Denied
	}
	p, err := s.peerOf(ctx)
	if err != nil {
		return nil, err
	}
	c := caller{peer: p}
	if role == node && method != pb.Disks_Purges_FullMethodName { // a revoked node can still confirm a purge
		if err := s.guard(c); err != nil {
			return nil, err
		}
	}
	if role == owner {
		if p, err = s.sessionOwner(ctx, p); err != nil {
			return nil, err
		}
		// A renewal checks again that the node still has access.
		k, err := s.session(ctx, p, method == pb.Fabric_Renew_FullMethodName)
		if method == pb.Fabric_Renew_FullMethodName && errors.Is(err, ErrBarred) { // so that the node stops retrying its calls
			return nil, &fabric.Error{Op: "session", Code: fabric.Fenced, Err: ErrBarred}
		}
		content := strings.HasPrefix(method, chunksPrefix) || method == pb.Bucket_Locate_FullMethodName
		if content && errors.Is(err, fabric.Unavailable) {
			k, err = s.replica(ctx, p, err)
		}
		if err != nil {
			return nil, err
		}
		c.ns, c.key, c.session, c.out = k.ns, k.key, k.session, k.out
		if err := s.guard(c); err != nil {
			return nil, err
		}
		if c.blobs = k.blobs; content && c.blobs == nil {
			c.blobs = k.session.Blobs()
		}
	}
	return context.WithValue(ctx, callerKey{}, c), nil
}

var errNoCertificate = errors.New("no certificate")

// peerOf returns the calling spoke node, after checking that its certificate is still valid.
func (s *Server) peerOf(ctx context.Context) (identity.Peer, error) {
	denied := func(err error) (identity.Peer, error) {
		return identity.Peer{}, &fabric.Error{Op: "call", Code: fabric.Denied, Err: err}
	}
	p, _ := peer.FromContext(ctx)
	if p == nil {
		return denied(errors.New("no peer"))
	}
	info, ok := p.AuthInfo.(certified)
	if !ok {
		return denied(errNoCertificate)
	}
	who, err := identity.PeerOf(info.State)
	if err != nil {
		return denied(err)
	}
	if s.now().After(info.State.PeerCertificates[0].NotAfter) {
		info.conn.Close() // the node may have a newer certificate, which needs a new connection
		return identity.Peer{}, fabric.Unavailable
	}
	return who, nil
}

func (s *Server) unary(ctx context.Context, req any, info *grpc.UnaryServerInfo, h grpc.UnaryHandler) (any, error) {
	blobs := info.FullMethod == pb.Chunks_Missing_FullMethodName
	ctx, err := s.admit(ctx, info.FullMethod)
	if err != nil {
		return nil, toStatus(err, blobs)
	}
	res, err := h(ctx, req)
	if c := callerOf(ctx); err == nil && c.ns != "" { // the call may have waited for long
		err = s.guard(c)
	}
	if err != nil {
		s.forgetIfEnded(ctx, err)
		return nil, toStatus(err, blobs)
	}
	s.tellPosition(ctx)
	s.tellProof(ctx, info.FullMethod)
	compressReply(ctx, info.FullMethod, res)
	return res, nil
}

func (s *Server) stream(service any, ss grpc.ServerStream, info *grpc.StreamServerInfo, h grpc.StreamHandler) error {
	blobs := strings.HasPrefix(info.FullMethod, chunksPrefix)
	ctx, err := s.admit(ss.Context(), info.FullMethod)
	if err != nil {
		return toStatus(err, blobs)
	}
	err = h(service, &admitted{ServerStream: ss, ctx: ctx, s: s})
	s.forgetIfEnded(ctx, err)
	return toStatus(err, blobs)
}

// admitted is a stream whose context knows the caller.
type admitted struct {
	grpc.ServerStream
	ctx context.Context
	s   *Server
}

func (a *admitted) Context() context.Context { return a.ctx }

// SendMsg ends a stream whose caller has been shut out since it was opened.
func (a *admitted) SendMsg(m any) error {
	if err := a.s.guard(callerOf(a.ctx)); err != nil {
		return err
	}
	return a.ServerStream.SendMsg(m)
}
