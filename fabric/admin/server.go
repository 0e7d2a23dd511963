package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/pprof"
	"net/url"
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/internal/crash"
)

// maxBody bounds a request that is not a file's content, in bytes.
const maxBody = 64 << 10

// errorResponse is the body of a failed request.
type errorResponse struct {
	Code  fabric.Code `json:"code"`
	Error string      `json:"error"`
}

// Handler serves a node's API. It has the route of each operation whose method the node has.
func Handler(n Node) http.Handler {
	mux := http.NewServeMux()
	addRoutes(mux, n)
	mux.HandleFunc("GET /v1/list", func(w http.ResponseWriter, r *http.Request) {
		v, err := list(r, n)
		send(w, v, err)
	})
	if n, ok := implementer[accessExporter](n); ok {
		mux.HandleFunc("GET /v1/access-audit/export", func(w http.ResponseWriter, r *http.Request) { exportAccesses(w, r, n) })
	}
	if n, ok := implementer[namespaceCreator](n); ok {
		post(mux, "POST /v1/namespaces/create", func(ctx context.Context, r NewNamespace) (any, error) {
			return nil, n.CreateNamespaceWith(ctx, r)
		})
	}
	mux.HandleFunc("GET /debug/pprof/", pprof.Index)
	mux.HandleFunc("GET /debug/pprof/profile", pprof.Profile)
	return mux
}

// implementer returns the node, or its Warmer, as an interface that it implements.
func implementer[T any](n Node) (T, bool) {
	if owner, ok := n.(WarmerNode); ok {
		if warmer, ok := owner.Warmer().(T); ok {
			return warmer, true
		}
	}
	t, ok := n.(T)
	return t, ok
}

// post serves a call whose argument is a JSON body. If its type has a method check, that may refuse it.
func post[T any](mux *http.ServeMux, route string, f func(ctx context.Context, arg T) (any, error)) {
	answer(mux, route, func(r *http.Request) (any, error) {
		var arg T
		d := json.NewDecoder(http.MaxBytesReader(nil, r.Body, maxBody))
		d.DisallowUnknownFields()
		if err := d.Decode(&arg); err != nil {
			return nil, &fabric.Error{Op: "request", Code: fabric.Invalid, Err: err}
		}
		if arg, ok := any(arg).(interface{ check() error }); ok {
			if err := arg.check(); err != nil {
				return nil, err
			}
		}
		return f(r.Context(), arg)
	})
}

// answer serves a call whose result is JSON.
func answer(mux *http.ServeMux, route string, f func(r *http.Request) (any, error)) {
	mux.HandleFunc(route, func(w http.ResponseWriter, r *http.Request) {
		v, err := f(r)
		send(w, v, err)
	})
}

// stream serves a call that writes its result.
func stream(mux *http.ServeMux, route string, f func(r *http.Request, w io.Writer) error) {
	mux.HandleFunc(route, func(w http.ResponseWriter, r *http.Request) {
		out := &trackingWriter{w: w}
		out.finish(f(r, out))
	})
}

// parseDuration returns the query parameter "for". Its default is a second.
func parseDuration(query url.Values) (time.Duration, error) {
	d, err := time.ParseDuration(cmp.Or(query.Get("for"), "1s"))
	if err != nil {
		return 0, &fabric.Error{Op: "request", Code: fabric.Invalid, Err: err}
	}
	return d, nil
}

// trackingWriter sends each write to the client at once, and records whether the response has started.
type trackingWriter struct {
	w       http.ResponseWriter
	started bool
}

// Write implements io.Writer.
func (t *trackingWriter) Write(p []byte) (int, error) {
	t.started = true
	n, err := t.w.Write(p)
	if flusher, ok := t.w.(http.Flusher); ok {
		flusher.Flush()
	}
	return n, err
}

// finish reports an error. Once the status has been sent, it can only abort the response.
func (t *trackingWriter) finish(err error) {
	if err != nil && t.started {
		panic(http.ErrAbortHandler)
	}
	if err != nil {
		send(t.w, nil, err)
	}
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

// WhileStarting returns a handler that fails every request with Unavailable and the text that stage returns, until ready is
// closed. It then calls next once, and passes requests to its result.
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

// tunnelCalls is more calls than a hub node's API takes at once, so none waits there for its turn in a tunnel. The unread body of
// a waiting call would fill the window of its client's connection, and starve the calls that it waits for.
const tunnelCalls = 1 << 18

// ServeHandler answers on l until ctx ends. It speaks HTTP/1, and HTTP/2 without TLS, which a spoke's tunnel carries.
func ServeHandler(ctx context.Context, l net.Listener, h http.Handler) error {
	s := &http.Server{
		Handler: crash.Handler(h), ReadHeaderTimeout: 10 * time.Second, MaxHeaderBytes: 64 << 10, Protocols: new(http.Protocols),
		HTTP2: &http.HTTP2Config{MaxConcurrentStreams: tunnelCalls},
	}
	s.Protocols.SetHTTP1(true)
	s.Protocols.SetUnencryptedHTTP2(true)
	stop := context.AfterFunc(ctx, func() { s.Close() })
	defer stop()
	if err := s.Serve(l); err != nil && !errors.Is(err, http.ErrServerClosed) && ctx.Err() == nil {
		return fmt.Errorf("admin: %w", err)
	}
	return nil
}
