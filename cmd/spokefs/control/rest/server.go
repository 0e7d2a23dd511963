// Package rest serves a hub's REST API, whose resources package api defines and whose routes package ops lists. A route
// does its work by calling the routes of the admin socket through the gateway, so that commands and REST clients have
// the same roles, audit log and forwarding. The OpenAPI document is generated from the routes.
package rest

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"time"

	"golang.org/x/net/netutil"

	"github.com/spokefs/spokefs/cmd/spokefs/control/console"
	"github.com/spokefs/spokefs/cmd/spokefs/control/gateway"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/api"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/hub/hubnode"
	"github.com/spokefs/spokefs/internal/crash"
)

const (
	maxConnections = 1024
	// anonymousTime is how long a client may take to send its headers, and a body for which it has shown no token.
	anonymousTime = 10 * time.Second
	idleTime      = 2 * time.Minute
)

// Server is the REST API of one hub node.
type Server struct {
	cfg     config.API
	routes  []Route
	hub     *hubnode.Hub
	gateway *gateway.Gateway
	log     *slog.Logger
	mux     *http.ServeMux
	jobs    *jobs
	oidc    oidcVerifier
	links   *console.Links
}

// Deps are the dependencies of a Server.
type Deps struct {
	Routes  []Route
	Hub     *hubnode.Hub
	Gateway *gateway.Gateway
	Links   *console.Links
	Log     *slog.Logger
}

// New returns a server whose jobs run until ctx ends.
func New(ctx context.Context, cfg config.API, deps Deps) *Server {
	s := &Server{
		cfg: cfg, routes: deps.Routes, hub: deps.Hub, gateway: deps.Gateway, links: deps.Links, log: deps.Log,
		mux: http.NewServeMux(), jobs: newJobs(ctx, deps.Hub), oidc: oidcVerifier{cfg: cfg.OIDC},
	}
	console.Register(s.mux)
	for _, r := range s.routes {
		s.mux.HandleFunc(r.Method+" "+api.Prefix+r.Path, func(w http.ResponseWriter, req *http.Request) { s.serve(w, req, &r) })
	}
	return s
}

// Serve answers on l until ctx ends.
func (s *Server) Serve(ctx context.Context, l net.Listener, conf *tls.Config) error {
	server := &http.Server{
		Handler: crash.Handler(s), TLSConfig: conf, ReadHeaderTimeout: anonymousTime, IdleTimeout: idleTime, MaxHeaderBytes: 32 << 10,
		ErrorLog: slog.NewLogLogger(s.log.Handler(), slog.LevelDebug), // anybody can cause failed handshakes
	}
	defer context.AfterFunc(ctx, func() { server.Close() })()
	if err := server.ServeTLS(netutil.LimitListener(l, maxConnections), "", ""); ctx.Err() == nil {
		return err
	}
	return nil
}

// Wait returns when the jobs have ended, after the context of New has.
func (s *Server) Wait() { s.jobs.wait() }

// ServeHTTP serves the REST API, the console, and the routes of the admin socket for remote commands.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	http.NewResponseController(w).SetReadDeadline(time.Now().Add(anonymousTime)) // until the token is accepted
	h := w.Header()
	h.Set("Content-Type", "application/octet-stream") // a user's file must never pass for a page of this origin
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Content-Security-Policy", "default-src 'none'; frame-ancestors 'none'; sandbox") // the console's files have their own
	h.Set("Cache-Control", "no-store")
	if strings.HasPrefix(r.URL.Path, "/v1/") {
		s.gateway.Remote().ServeHTTP(w, r)
		return
	}
	fallback, pattern := s.mux.Handler(r)
	if pattern != "" {
		s.mux.ServeHTTP(w, r)
		return
	}
	verdict := httptest.NewRecorder()
	fallback.ServeHTTP(verdict, r)
	if allow := verdict.Header().Get("Allow"); allow != "" {
		h.Set("Allow", allow)
		sendJSON(w, http.StatusMethodNotAllowed,
			api.Error{Code: api.CodeName(fabric.Unsupported), Message: "this resource allows only " + allow})
		return
	}
	sendError(w, &fabric.Error{Op: "resource", Code: fabric.NotExist, Err: errors.New("see " + api.Prefix + "/openapi.json")})
}

func (s *Server) serve(w http.ResponseWriter, req *http.Request, route *Route) {
	req = warningsToResponse(w, req)
	r := &Request{Request: req, Ctx: req.Context(), Hub: s.hub, Gateway: s.gateway, Status: route.Status[0], w: w, server: s, route: route}
	var err error
	if !route.Public {
		if r.Caller, err = s.authenticate(w, req, route); err != nil {
			sendError(w, err)
			return
		}
		r.Node = s.gateway.Client(r.Caller, r.target())
	}
	var answer any
	if err = r.checkParameters(); err == nil {
		answer, err = route.handle(r)
	}
	switch {
	case err != nil && r.streaming: // the status has been sent, so abort the response to signal the error
		panic(http.ErrAbortHandler)
	case err != nil:
		sendError(w, err)
	case route.Out == streamType:
	case route.Out == noneType:
		w.Header().Del("Content-Type")
		w.WriteHeader(r.Status)
	default:
		sendJSON(w, r.Status, answer)
	}
}

func sendJSON(w http.ResponseWriter, status int, v any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	json.NewEncoder(w).Encode(v) // an error means that the client has gone
}

func sendError(w http.ResponseWriter, err error) {
	w.Header().Del("Content-Disposition") // or a browser would save the error as the file
	status := statusOf(fabric.CodeOf(err))
	if refusal, ok := errors.AsType[*gateway.Refusal](err); ok {
		status = refusal.Status
		refusal.SetHeaders(w.Header())
	}
	sendJSON(w, status, describeError(err))
}

func describeError(err error) *api.Error {
	return &api.Error{Code: api.CodeName(fabric.CodeOf(err)), Message: err.Error()}
}

func statusOf(code fabric.Code) int {
	switch code {
	case fabric.Invalid, fabric.NameTooLong, fabric.NotDir, fabric.IsDir, fabric.Loop, fabric.CrossDevice:
		return http.StatusBadRequest
	case fabric.Denied, fabric.NotOwner, fabric.ReadOnly:
		return http.StatusForbidden
	case fabric.NotExist:
		return http.StatusNotFound
	case fabric.Exist, fabric.NotEmpty, fabric.Precondition, fabric.Stale,
		fabric.Locked, fabric.Held, fabric.Unsupported, fabric.TooManyLinks:
		return http.StatusConflict
	case fabric.TooBig:
		return http.StatusRequestEntityTooLarge
	case fabric.Unavailable, fabric.Unknown, fabric.Fenced, fabric.Canceled:
		return http.StatusServiceUnavailable
	case fabric.NoSpace, fabric.Quota:
		return http.StatusInsufficientStorage
	}
	return http.StatusInternalServerError
}

// Invalid returns the error for a malformed request.
func Invalid(format string, args ...any) error {
	return &fabric.Error{Op: "request", Code: fabric.Invalid, Err: fmt.Errorf(format, args...)}
}
