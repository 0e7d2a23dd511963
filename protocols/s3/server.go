package s3

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/gofiber/fiber/v3"
	"github.com/valyala/fasthttp"
	"github.com/versity/versitygw/auth"
	"github.com/versity/versitygw/backend"
	"github.com/versity/versitygw/s3api"
	"github.com/versity/versitygw/s3api/middlewares"
	"github.com/versity/versitygw/s3err"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/access/squash"
	"github.com/spokefs/spokefs/fabric/observe"
	"github.com/spokefs/spokefs/fabric/spoke/hints/plan"
	"github.com/spokefs/spokefs/internal/crash"
)

// Key is an access key and the user that it acts as.
type Key struct {
	Access  string
	Secret  string
	UID     uint32
	GID     uint32
	Buckets []string // portals it may use; empty: all

	ReadOnly bool
	Prefix   string    // the directory that it is limited to, ending in a slash; empty: none
	Expires  time.Time // zero: never

	Tenant string // it reaches only the portals that have this fabric.Policy.Tenant
	// Namespaces, if there are any, have all portals that it may use.
	Namespaces []string

	Groups []uint32 // supplementary
	Owner  string   // the user whose key it is, if any; a portal squashes such a key as it does the user
}

// reaches reports whether the key may use the portals of a tenant's namespace.
func (k *Key) reaches(tenant, namespace string) bool {
	return k.Tenant == tenant && (len(k.Namespaces) == 0 || slices.Contains(k.Namespaces, namespace))
}

// Keys looks up access keys, and learns which are used.
type Keys interface {
	// Key is called for every request, and answers from memory.
	Key(access string) (Key, bool)
	// Used is called for each request whose signature is valid. It must not wait.
	Used(access string)
}

// Buckets makes and removes portals for S3 clients. Without it CreateBucket is refused.
type Buckets interface {
	// CreateBucket makes an empty portal; Exist if there is one of that name.
	CreateBucket(ctx context.Context, name string, who fabric.Cred) error
	// DeleteBucket removes a portal that shows nothing; NotEmpty if it does.
	DeleteBucket(ctx context.Context, name string) error
	// Tenant returns the tenant that owns the portals, or "". Only its keys can make and remove them.
	Tenant() string
	// Namespace returns the namespace that has the portals.
	Namespace() string
}

// Config of the front end. WithDefaults fills zero fields.
type Config struct {
	// Listen is the address to serve, with a port.
	Listen string
	// Region that clients sign for. Default "us-east-1".
	Region string
	// TLS, if set, makes the server speak HTTPS.
	TLS *tls.Config
	// Domain, if set, is a host name below which BUCKET.DOMAIN addresses a bucket.
	Domain string
	// UploadExpiry aborts a multipart upload that has had no new part for this long, unless a lifecycle rule
	// applies to it. Default 7 days; negative: never.
	UploadExpiry time.Duration
	// Log receives what happens outside requests. Default: nothing is logged.
	Log *slog.Logger
	// MaxConnections and MaxRequests bound what is served at once. Default 4096 and 512. A quarter of the
	// requests may be anonymous.
	MaxConnections int
	MaxRequests    int
	// IdleTimeout closes a connection that sends no request, or takes nothing of an answer, for this long. Default 5m.
	IdleTimeout time.Duration
	// StallTimeout closes a connection that stops in the middle of a request for this long. Default 1m.
	StallTimeout time.Duration
	// Meter, if set, counts, times and traces requests.
	Meter *observe.Meter
	// Readers, if set, takes readers' plans and reports on their jobs.
	Readers plan.Answerer
}

// WithDefaults returns c with its zero fields filled.
func (c Config) WithDefaults() Config {
	if c.Region == "" {
		c.Region = "us-east-1"
	}
	if c.MaxConnections == 0 {
		c.MaxConnections = 4096
	}
	if c.MaxRequests == 0 {
		c.MaxRequests = 512
	}
	if c.IdleTimeout == 0 {
		c.IdleTimeout = 5 * time.Minute
	}
	if c.StallTimeout == 0 {
		c.StallTimeout = time.Minute
	}
	if c.UploadExpiry == 0 {
		c.UploadExpiry = 7 * 24 * time.Hour
	}
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	return c
}

// Server is the front end.
type Server struct {
	cfg   Config
	store *store
	iam   *iam
}

// New returns a server; buckets may be nil.
func New(cfg Config, portals fabric.Portals, keys Keys, buckets Buckets) *Server {
	s := &Server{cfg: cfg.WithDefaults(), iam: &iam{keys: keys}, store: &store{portals: portals, keys: keys, buckets: buckets}}
	s.store.readers = cfg.Readers
	return s
}

// Run serves until ctx ends.
func (s *Server) Run(ctx context.Context) error {
	listeners, err := listen(ctx, s.cfg.Listen)
	if err == nil {
		err = s.serve(ctx, listeners...)
	}
	if err != nil && ctx.Err() == nil {
		return fmt.Errorf("s3: %w", err)
	}
	return nil
}

// listen listens on every address that a host name has. One of them is enough.
func listen(ctx context.Context, address string) (listeners []net.Listener, err error) {
	host, port, err := net.SplitHostPort(address)
	hosts := []string{host}
	if err == nil && host != "" {
		hosts, err = net.DefaultResolver.LookupHost(ctx, host)
	}
	if err != nil {
		return nil, err
	}
	for _, h := range hosts {
		l, e := net.Listen("tcp", net.JoinHostPort(h, port))
		if err = errors.Join(err, e); e == nil {
			listeners = append(listeners, l)
		}
	}
	if len(listeners) == 0 {
		return nil, err
	}
	return listeners, nil
}

// serve answers requests until ctx ends or a listener fails, and closes the listeners.
func (s *Server) serve(ctx context.Context, listeners ...net.Listener) error {
	for _, l := range listeners {
		defer l.Close()
	}
	gateway, server, err := s.newGateway()
	if err != nil {
		return err
	}
	conns := &connSet{cfg: s.cfg, conns: map[*clientConn]bool{}}
	server.Handler = withWaiting(server.Handler)
	server.ConnState = conns.stateChanged
	ctx, cancel := context.WithCancel(ctx)
	var background sync.WaitGroup
	defer background.Wait()
	background.Go(func() { s.store.expireUploads(ctx, s.cfg.UploadExpiry, s.cfg.Log) })
	failure := make(chan error, len(listeners))
	for _, l := range listeners {
		go func() { failure <- server.Serve(limitedListener{l, conns, ctx.Done()}) }()
	}
	select {
	case err = <-failure:
	case <-ctx.Done():
	}
	cancel()
	return errors.Join(err, gateway.ShutDown())
}

// newGateway returns the gateway, and its HTTP server ready to serve.
func (s *Server) newGateway() (*s3api.S3ApiServer, *fasthttp.Server, error) {
	var secret [32]byte // of versitygw's root account, which nobody has
	rand.Read(secret[:])
	root := middlewares.RootUserConfig{Access: "root-" + hex.EncodeToString(secret[:8]), Secret: hex.EncodeToString(secret[8:])}
	f := &front{store: s.store, iam: s.iam, root: root, region: s.cfg.Region, anonymous: make(chan struct{}, (s.cfg.MaxRequests+3)/4)}
	// The gateway's own limit must stay out of the way: an evicted connection counts until its goroutine has ended.
	gateway, err := s3api.New(s.store, root, s.cfg.Region, s.iam, nil, nil, nil, nil,
		s3api.WithConcurrencyLimiter(fasthttp.DefaultConcurrency, s.cfg.MaxRequests), s3api.WithMpMaxParts(maxParts),
		s3api.WithAdminServer(), s3api.WithQuiet(), s3api.WithKeepAlive(), s3api.WithHealth("/spokefs-health"),
		s3api.WithMiddleware("/", crashOnPanic(measure(s.cfg.Meter, auditRefusals(s.store.portals, restoreMarker(f.handle))))))
	if err != nil {
		return nil, nil, err
	}
	f.gateway = &gateway.Router.Ctrl
	app, err := appOf(gateway)
	if err != nil {
		return nil, nil, err
	}
	keepAccounts(app)
	app.Handler() // builds the routes
	server := app.Server()
	if s.cfg.Domain != "" {
		server.Handler = withVirtualHosts(s.cfg.Domain, server.Handler)
	}
	return gateway, server, nil
}

// appOf returns the gateway's web application, which versitygw keeps in an unexported field.
//
// Its API hands the application only to handlers, and serves only on listeners that it opens itself, without timeouts. But the
// limits on connections must be set before the first request. A test pins the field.
func appOf(gateway *s3api.S3ApiServer) (*fiber.App, error) {
	field := reflect.ValueOf(gateway).Elem().FieldByName("app")
	if !field.IsValid() || field.Type() != reflect.TypeFor[*fiber.App]() {
		return nil, errors.New("this version of versitygw has no field app")
	}
	return (*fiber.App)(field.UnsafePointer()), nil
}

// crashOnPanic returns the outermost middleware. The gateway recovers around it.
func crashOnPanic(next fiber.Handler) fiber.Handler {
	return func(c fiber.Ctx) error {
		defer crash.OnPanic()
		return next(c)
	}
}

// iam answers versitygw's questions about accounts. Every key is an admin to the gateway, which
// leaves the decision to store.authorize.
type iam struct{ keys Keys }

// GetUserAccount implements auth.IAMService.
func (i *iam) GetUserAccount(access string) (auth.Account, error) {
	k, ok := i.keys.Key(access)
	if !ok {
		return auth.Account{}, auth.ErrNoSuchUser
	}
	if !k.Expires.IsZero() && !time.Now().Before(k.Expires) {
		return auth.Account{}, s3err.APIError{Code: "InvalidAccessKeyId", HTTPStatusCode: http.StatusForbidden,
			Description: "The access key expired at " + k.Expires.UTC().Format(time.RFC3339) + "."}
	}
	return auth.Account{Access: k.Access, Secret: k.Secret, Role: auth.RoleAdmin, UserID: int(k.UID), GroupID: int(k.GID)}, nil
}

// ResolveAccounts implements auth.IAMService.
func (i *iam) ResolveAccounts(accesses []string) ([]string, error) {
	var unknown []string
	for _, a := range accesses {
		if _, ok := i.keys.Key(a); !ok {
			unknown = append(unknown, a)
		}
	}
	return unknown, nil
}

// Accounts are administered at the hub, not through S3.

// CreateAccount implements auth.IAMService.
func (i *iam) CreateAccount(auth.Account) error {
	return s3err.GetAPIError(s3err.ErrAdminMethodNotSupported)
}

// UpdateUserAccount implements auth.IAMService.
func (i *iam) UpdateUserAccount(string, auth.MutableProps) error {
	return s3err.GetAPIError(s3err.ErrAdminMethodNotSupported)
}

// DeleteUserAccount implements auth.IAMService.
func (i *iam) DeleteUserAccount(string) error {
	return s3err.GetAPIError(s3err.ErrAdminMethodNotSupported)
}

// ListUserAccounts implements auth.IAMService.
func (i *iam) ListUserAccounts() ([]auth.Account, error) {
	return nil, s3err.GetAPIError(s3err.ErrAdminMethodNotSupported)
}

// Shutdown implements auth.IAMService.
func (i *iam) Shutdown() error { return nil }

// store is the backend. What it does not override answers 501.
type store struct {
	backend.BackendUnsupported
	portals fabric.Portals
	keys    Keys
	buckets Buckets

	readers  plan.Answerer // Config.Readers
	policies policyCache
	pacer    pacer
}

// String implements backend.Backend.
func (s *store) String() string { return "spokefs" }

// account returns the caller that the gateway has authenticated.
func account(ctx context.Context) auth.Account {
	if kept, ok := ctx.(*keptRequest); ok {
		return kept.caller
	}
	a, _ := ctx.Value("account").(auth.Account)
	return a
}

// cred returns the caller's POSIX credentials.
func cred(ctx context.Context) fabric.Cred {
	a := account(ctx)
	if a.Access == "" { // anonymous
		return fabric.Cred{UID: squash.Anonymous, GID: squash.Anonymous}
	}
	return fabric.Cred{UID: uint32(a.UserID), GID: uint32(a.GroupID)}
}

// view is one caller's view of one bucket. It has copies of the bucket's name and the key, because a download outlasts its
// handler, and the gateway then reuses their memory for another request.
type view struct {
	fabric.FS
	portal fabric.Portal
	bucket string
	who    fabric.Cred
	caller fabric.Cred // who, unless a policy lets the request act as another user
	key    Key         // zero if the caller is anonymous
	// snapshot is the name of the snapshot in which objects are looked up, if any.
	snapshot string
	// byACL limits the view to objects whose ACL admits the caller, and hideMissing hides which others exist.
	byACL, hideMissing bool
	// publishBy is until when the request waits for this node to publish files, so that they have their final ETags.
	publishBy time.Time
	// store has authorized the view for need.
	store *store
	need  need
}

// open returns the caller's view of a bucket, if its key may use it. Requests use store.authorize.
func (s *store) open(ctx context.Context, bucket string) (*view, error) {
	bucket = strings.Clone(bucket)
	s.markVerified(ctx)
	key, ok := s.keyFor(ctx, bucket)
	if !ok {
		return nil, errDenied
	}
	p, err := s.portals.Portal(bucket)
	if fabric.CodeOf(err) == fabric.Unavailable { // the portal's directory could not be looked up
		return nil, failed(ctx, err)
	}
	if err != nil || !p.Policy().Allows("s3") || key.Access != "" && !key.reaches(p.Policy().Tenant, p.Policy().Namespace) {
		fabric.RecordAccess(p, originOf(ctx), fabric.ActionConnect, "/", "not allowed")
		return nil, s3err.GetBucketErr(s3err.ErrNoSuchBucket, bucket)
	}
	markStale(ctx, p)
	who := cred(ctx)
	who.Groups = key.Groups
	if key.Owner != "" {
		who = squash.Apply(who, new(p.Policy()))
	}
	who.FailAfter = fabric.Stuck // a hang-up does not end a wait, so the request would keep its slot
	who.Permit = s.permit(key, bucket)
	if p.Policy().Audit {
		who.Origin = new(originOf(ctx))
	}
	return &view{FS: p.As(who), portal: p, bucket: bucket, who: who, caller: who, key: key, publishBy: time.Now().Add(publishWait)}, nil
}

// keyFor returns the caller's key, if it is valid for a bucket of that name. An anonymous caller has the zero Key.
func (s *store) keyFor(ctx context.Context, bucket string) (k Key, ok bool) {
	access := account(ctx).Access
	if access == "" {
		return k, true
	}
	k, ok = s.keys.Key(access)
	return k, ok && (len(k.Buckets) == 0 || slices.Contains(k.Buckets, bucket))
}

// staleHeader has the seconds since the lease lapsed, in answers of a portal that serves what is stale.
const staleHeader = "x-spokefs-stale"

// markStale sets staleHeader. The gateway hands the request itself to its backend, as the context.
func markStale(ctx context.Context, p fabric.Portal) {
	request, ok := ctx.(*fasthttp.RequestCtx)
	if age, stale := p.Stale(); ok && stale {
		request.Response.Header.Set(staleHeader, strconv.Itoa(int(age.Seconds())))
	}
}

// asRoot returns root's view of the same bucket, for the gateway's own files.
func (v *view) asRoot() *view {
	root := fabric.Cred{FailAfter: v.who.FailAfter, Permit: v.who.Permit}
	return &view{FS: v.portal.As(root), portal: v.portal, bucket: v.bucket, who: root, publishBy: v.publishBy}
}
