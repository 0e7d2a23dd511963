package admin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/pprof"
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/system"
)

// maxBody bounds a request that is not a file's content, in bytes.
const maxBody = 64 << 10

// errorResponse is the body of a failed request.
type errorResponse struct {
	Code  fabric.Code `json:"code"`
	Error string      `json:"error"`
}

// Handler serves a node's API.
func Handler(n Node) http.Handler {
	mux := http.NewServeMux()
	get := func(path string, f func(ctx context.Context) (any, error)) {
		mux.HandleFunc("GET "+path, func(w http.ResponseWriter, r *http.Request) {
			v, err := f(r.Context())
			send(w, v, err)
		})
	}
	get("/v1/status", func(ctx context.Context) (any, error) { return n.Status(ctx) })
	get("/v1/portals", func(ctx context.Context) (any, error) { return n.Portals(ctx) })
	get("/v1/spokes", func(ctx context.Context) (any, error) { return n.Spokes(ctx) })
	get("/v1/keys", func(ctx context.Context) (any, error) { return n.Keys(ctx) })
	get("/v1/members", func(ctx context.Context) (any, error) { return n.Members(ctx) })

	post(mux, "/v1/fsck", func(ctx context.Context, f *Fsck) (any, error) { return n.Fsck(ctx, *f) })
	post(mux, "/v1/namespaces", func(ctx context.Context, name *string) (any, error) {
		return nil, n.CreateNamespace(ctx, *name)
	})
	post(mux, "/v1/portals", func(ctx context.Context, p *system.Portal) (any, error) { return nil, n.SetPortal(ctx, *p) })
	post(mux, "/v1/portals/remove", func(ctx context.Context, name *string) (any, error) { return nil, n.RemovePortal(ctx, *name) })
	post(mux, "/v1/tokens", func(ctx context.Context, j *Join) (any, error) { return n.Token(ctx, *j) })
	post(mux, "/v1/members/token", func(ctx context.Context, ttl *time.Duration) (any, error) { return n.HubToken(ctx, *ttl) })
	post(mux, "/v1/members/remove", func(ctx context.Context, name *string) (any, error) { return nil, n.RemoveMember(ctx, *name) })
	post(mux, "/v1/spokes/revoke", func(ctx context.Context, name *string) (any, error) { return nil, n.Revoke(ctx, *name) })
	post(mux, "/v1/spokes/grant", func(ctx context.Context, g *Grant) (any, error) { return nil, n.SetGrant(ctx, *g) })
	post(mux, "/v1/raise", func(ctx context.Context, _ *struct{}) (any, error) { return nil, n.Raise(ctx) })
	post(mux, "/v1/outcome", func(ctx context.Context, id *fabric.OpID) (any, error) { return n.Outcome(ctx, *id) })
	post(mux, "/v1/keys", func(ctx context.Context, k *system.Key) (any, error) { return nil, n.SetKey(ctx, *k) })
	post(mux, "/v1/keys/remove", func(ctx context.Context, access *string) (any, error) { return nil, n.RemoveKey(ctx, *access) })
	post(mux, "/v1/mounts", func(ctx context.Context, m *Mount) (any, error) { return nil, n.Mount(ctx, *m) })
	post(mux, "/v1/mounts/remove", func(ctx context.Context, dir *string) (any, error) { return nil, n.Unmount(ctx, *dir) })

	mux.HandleFunc("GET /debug/pprof/", pprof.Index)
	mux.HandleFunc("GET /debug/pprof/profile", pprof.Profile)

	garbageRoutes(mux, n)
	encryptionRoutes(mux, n)
	scrubRoutes(mux, n)
	fileRoutes(mux, n)
	snapshotRoutes(mux, n)
	quotaRoutes(mux, n)
	importRoutes(mux, n)
	post(mux, "/v1/held/revoke", func(ctx context.Context, l *Loss) (any, error) { return n.AcceptLoss(ctx, *l) })
	backupRoutes(mux, n)
	accessRoutes(mux, n)
	removalRoutes(mux, n)
	claimRoutes(mux, n)
	accountRoutes(mux, n)
	auditRoutes(mux, n)
	namespaceRoutes(mux, n)
	planRoutes(mux, n)
	inspectRoutes(mux, n)
	warmRoutes(mux, n)
	siteRoutes(mux, n)
	monitorRoutes(mux, n)
	tenantRoutes(mux, n)
	residencyRoutes(mux, n)
	consoleRoutes(mux, n)
	totalRoutes(mux, n)
	accessAuditRoutes(mux, n)
	return mux
}

// post serves a call whose argument is a JSON body.
func post[T any](mux *http.ServeMux, path string, f func(ctx context.Context, arg *T) (any, error)) {
	mux.HandleFunc("POST "+path, func(w http.ResponseWriter, r *http.Request) {
		arg := new(T)
		d := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxBody))
		d.DisallowUnknownFields()
		if err := d.Decode(arg); err != nil {
			send(w, nil, &fabric.Error{Op: "request", Code: fabric.Invalid, Err: err})
			return
		}
		v, err := f(r.Context(), arg)
		send(w, v, err)
	})
}

// fileRoutes serves access to the files of portals. Paths are query parameters, because ServeMux cleans a URL's path.
func fileRoutes(mux *http.ServeMux, n Node) {
	where := func(r *http.Request) (portal, path string) {
		return r.URL.Query().Get("portal"), r.URL.Query().Get("path")
	}
	mux.HandleFunc("GET /v1/list", func(w http.ResponseWriter, r *http.Request) {
		portal, path := where(r)
		v, err := list(r, n, portal, path)
		send(w, v, err)
	})
	mux.HandleFunc("GET /v1/file", func(w http.ResponseWriter, r *http.Request) {
		portal, path := where(r)
		out := &trackingWriter{w: w}
		if err := n.Read(r.Context(), portal, path, out); err != nil {
			if out.started { // the status has been sent, so abort the response to signal the error
				panic(http.ErrAbortHandler)
			}
			send(w, nil, err)
		}
	})
	mux.HandleFunc("PUT /v1/file", func(w http.ResponseWriter, r *http.Request) {
		portal, path := where(r)
		send(w, nil, n.Write(r.Context(), portal, path, r.Body))
	})
	mux.HandleFunc("PUT /v1/dir", func(w http.ResponseWriter, r *http.Request) {
		portal, path := where(r)
		send(w, nil, n.MakeDir(r.Context(), portal, path))
	})
}

// trackingWriter records whether the response has started.
type trackingWriter struct {
	w       io.Writer
	started bool
}

// Write implements io.Writer.
func (l *trackingWriter) Write(p []byte) (int, error) {
	l.started = true
	return l.w.Write(p)
}

// send responds with v as JSON, or with err as an errorResponse and a matching status.
func send(w http.ResponseWriter, v any, err error) {
	w.Header().Set("Content-Type", "application/json")
	if err != nil {
		status := http.StatusBadRequest
		switch fabric.CodeOf(err) {
		case fabric.Internal:
			status = http.StatusInternalServerError
		case fabric.Unavailable, fabric.Unknown:
			status = http.StatusServiceUnavailable
		case fabric.NotExist:
			status = http.StatusNotFound
		}
		w.WriteHeader(status)
		v = errorResponse{Code: fabric.CodeOf(err), Error: err.Error()}
	}
	json.NewEncoder(w).Encode(v) // an error means that the client has gone
}

// SendError responds with err in the form that Client expects.
func SendError(w http.ResponseWriter, err error) { send(w, nil, err) }

// Serve answers on l until ctx ends.
func Serve(ctx context.Context, l net.Listener, n Node) error {
	return ServeHandler(ctx, l, Handler(n))
}

// ServeStarting is Serve for a node that is still starting. Until ready is closed it does not touch n, and fails
// every request with Unavailable and the text that stage returns.
func ServeStarting(ctx context.Context, l net.Listener, n Node, ready <-chan struct{}, stage func() string) error {
	return ServeHandler(ctx, l, WhileStarting(ready, stage, func() http.Handler { return Handler(n) }))
}

// WhileStarting returns a handler that fails every request as ServeStarting does until ready is closed. It then calls
// next once, and passes requests to its result.
func WhileStarting(ready <-chan struct{}, stage func() string, next func() http.Handler) http.Handler {
	handler := sync.OnceValue(next)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		select {
		case <-ready:
			handler().ServeHTTP(w, r)
		default:
			send(w, nil, &fabric.Error{Op: "the node is still starting", Code: fabric.Unavailable, Err: errors.New(stage())})
		}
	})
}

// ServeHandler answers on l until ctx ends. It speaks HTTP/1, and HTTP/2 without TLS, which a spoke's tunnel carries.
func ServeHandler(ctx context.Context, l net.Listener, h http.Handler) error {
	s := &http.Server{Handler: h, ReadHeaderTimeout: 10 * time.Second, MaxHeaderBytes: 64 << 10, Protocols: new(http.Protocols)}
	s.Protocols.SetHTTP1(true)
	s.Protocols.SetUnencryptedHTTP2(true)
	stop := context.AfterFunc(ctx, func() { s.Close() })
	defer stop()
	if err := s.Serve(l); err != nil && !errors.Is(err, http.ErrServerClosed) && ctx.Err() == nil {
		return fmt.Errorf("admin: %w", err)
	}
	return nil
}
