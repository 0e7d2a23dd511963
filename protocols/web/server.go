// Package web serves portals over HTTP: a REST files API under /api/v1, and WebDAV under /dav.
package web

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/access/login"
	"github.com/spokefs/spokefs/fabric/caller"
	"github.com/spokefs/spokefs/fabric/observe"
	"github.com/spokefs/spokefs/internal/crash"
	"github.com/spokefs/spokefs/protocols/internal/conns"
	"github.com/spokefs/spokefs/protocols/internal/userfs"
)

const (
	apiPrefix, davPrefix = "/api/v1", "/dav"

	defaultMaxUpload = 1 << 40
	maxHeader        = 64 << 10  // bytes
	maxDocument      = 256 << 10 // bytes of a body that is JSON or XML
)

// Config holds the settings and dependencies of a server.
type Config struct {
	TLS            *tls.Config   // nil for plain HTTP
	MaxConnections int           // default 1024
	IdleTimeout    time.Duration // without a request or data; default 5 minutes
	MaxUpload      int64         // bytes of one PUT; default 1 TiB
	// OpenAPI returns the document that describes Operations. It may be nil.
	OpenAPI func() []byte
	Portals fabric.Portals
	Logins  *login.Service
	Log     *slog.Logger
	Meter   *observe.Meter // may be nil
}

type server struct {
	Config
	tree       *userfs.Tree
	operations []Operation
	locks      lockTable
	origins    http.CrossOriginProtection
}

// Serve answers clients until ctx ends. Then it closes their connections and returns nil.
func Serve(ctx context.Context, l net.Listener, cfg Config) error {
	cfg.IdleTimeout = cmp.Or(cfg.IdleTimeout, conns.DefaultIdle)
	cfg.MaxUpload = cmp.Or(cfg.MaxUpload, defaultMaxUpload)
	var clients sync.WaitGroup
	defer clients.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	s := &server{Config: cfg, tree: userfs.NewTree(cfg.Portals, "http", cfg.Meter), operations: Operations()}
	h := &http.Server{
		Handler:           crash.Handler(s),
		BaseContext:       func(net.Listener) context.Context { return ctx },
		ConnContext:       withSocket,
		ReadHeaderTimeout: conns.SignInTime,
		IdleTimeout:       cfg.IdleTimeout,
		MaxHeaderBytes:    maxHeader,
		ErrorLog:          slog.NewLogLogger(cfg.Log.Handler(), slog.LevelDebug), // mostly failed handshakes
		ConnState: func(_ net.Conn, state http.ConnState) {
			if state == http.StateNew {
				clients.Add(1)
			} else if state == http.StateClosed {
				clients.Done()
			}
		},
	}
	if l = conns.Limit(ctx, l, cfg.MaxConnections, cfg.Log); cfg.TLS != nil {
		l = tls.NewListener(l, cfg.TLS) // without HTTP/2, so that the limit of connections is also one of requests
	}
	if err := h.Serve(l); ctx.Err() == nil {
		return err
	}
	return nil
}

// socketKey is the context key of a request's TCP connection.
type socketKey struct{}

func withSocket(ctx context.Context, c net.Conn) context.Context {
	if secured, ok := c.(*tls.Conn); ok {
		c = secured.NetConn()
	}
	return context.WithValue(ctx, socketKey{}, c.(*conns.Conn).Conn)
}

// request is a request of a user who has signed in.
type request struct {
	*http.Request
	w      http.ResponseWriter
	ctx    context.Context
	server *server
	user   string
	fs     userfs.FS
	path   string // in fs
}

// ServeHTTP implements http.Handler.
func (s *server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w, r = withDeadlines(w, r, s.IdleTimeout)
	// Users choose the content of files, so a browser must not render or run anything that it gets here.
	w.Header().Set("Content-Security-Policy", "sandbox; default-src 'none'")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.Header().Set("Cross-Origin-Resource-Policy", "same-origin")
	w.Header().Set("Cache-Control", "private, no-cache")
	if err := s.serve(w, r); err != nil {
		if status := sendError(w, err); status == http.StatusInternalServerError {
			s.Log.Error("an HTTP request has failed", "method", r.Method, "path", r.URL.Path, "err", err)
		}
	}
}

func (s *server) serve(w http.ResponseWriter, r *http.Request) error {
	davPath, isDAV := below(r.URL.Path, davPrefix)
	apiPath, isAPI := below(r.URL.Path, apiPrefix)
	switch {
	case r.Method == http.MethodOptions && !isAPI: // Windows asks at the root, and before it signs in
		describeDAV(w.Header())
		return nil
	case apiPath == "/openapi.json" && r.Method == http.MethodGet && s.OpenAPI != nil:
		w.Header().Set("Content-Type", "application/json")
		w.Write(s.OpenAPI())
		return nil
	case !isDAV && !isAPI:
		return fail(http.StatusNotFound, fabric.NotExist, "the files API is at "+apiPrefix+"/, and WebDAV at "+davPrefix+"/")
	case s.origins.Check(r) != nil: // a browser adds the password that it remembers
		return fail(http.StatusForbidden, fabric.Denied, "requests from other web sites are refused")
	}
	socket, _ := r.Context().Value(socketKey{}).(net.Conn)
	waiting := conns.Waiting(socket, time.Now()) // package http notices a hang-up only once the body has been read
	session, err := s.signIn(w.Header(), r)
	if err != nil {
		return err
	}
	ctx, stop := s.Logins.Watch(caller.WithWaiting(r.Context(), waiting), session)
	defer stop()
	req := &request{Request: r, w: w, ctx: ctx, server: s, user: session.Name, fs: s.tree.As(session.User).From(r.RemoteAddr)}
	if isAPI {
		return req.serveAPI(apiPath)
	}
	req.path = davPath
	req.fs = req.fs.HidingLinks()
	return req.serveDAV()
}

// below returns the part of a path below a prefix, with a leading slash.
func below(path, prefix string) (string, bool) {
	if rest, ok := strings.CutPrefix(path, prefix); ok && (rest == "" || rest[0] == '/') {
		return cmp.Or(rest, "/"), true
	}
	return "", false
}

func (s *server) signIn(h http.Header, r *http.Request) (*login.Session, error) {
	claim := login.Request{From: r.RemoteAddr}
	if scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " "); strings.EqualFold(scheme, "Bearer") {
		claim.Secret = strings.TrimSpace(token)
	} else {
		claim.User, claim.Secret, _ = r.BasicAuth()
	}
	session, err := s.Logins.WithSecret(r.Context(), "http", claim)
	if wait := login.RetryAfter(err); wait > 0 {
		h.Set("Retry-After", strconv.Itoa(int(wait.Seconds())))
		return nil, fail(http.StatusTooManyRequests, fabric.Denied, err.Error())
	}
	if errors.Is(err, fabric.Denied) {
		h.Set("WWW-Authenticate", `Basic realm="spokefs", charset="UTF-8"`)
		return nil, fail(http.StatusUnauthorized, fabric.Denied, "sign in with the password or an API token of a user who has a uid")
	}
	return session, err
}

// withDeadlines makes an exchange fail when the client makes no progress for the idle time, however long it takes in all.
func withDeadlines(w http.ResponseWriter, r *http.Request, idle time.Duration) (http.ResponseWriter, *http.Request) {
	control := http.NewResponseController(w)
	control.SetWriteDeadline(time.Now().Add(idle))
	if r.Body != http.NoBody {
		control.SetReadDeadline(time.Now().Add(idle)) // also for the server, which drains a body that we do not read
		r = r.WithContext(r.Context())
		r.Body = &patientBody{ReadCloser: r.Body, control: control, idle: idle}
	}
	return patientWriter{w, control, idle}, r
}

type patientWriter struct {
	http.ResponseWriter
	control *http.ResponseController
	idle    time.Duration
}

func (w patientWriter) WriteHeader(status int) {
	w.control.SetWriteDeadline(time.Now().Add(w.idle))
	w.ResponseWriter.WriteHeader(status)
}

func (w patientWriter) Write(p []byte) (int, error) {
	w.control.SetWriteDeadline(time.Now().Add(w.idle))
	return w.ResponseWriter.Write(p)
}

type patientBody struct {
	io.ReadCloser
	control *http.ResponseController
	idle    time.Duration
	ended   bool // from then on the server watches the connection, and a deadline would cancel the request
}

func (b *patientBody) Read(p []byte) (int, error) {
	if !b.ended {
		b.control.SetReadDeadline(time.Now().Add(b.idle))
	}
	n, err := b.ReadCloser.Read(p)
	if b.ended = err != nil; err != nil && err != io.EOF {
		err = fail(http.StatusBadRequest, fabric.Invalid, "the request's body was cut short")
	}
	return n, err
}
