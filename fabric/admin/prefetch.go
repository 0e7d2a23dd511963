package admin

import (
	"context"
	"io"
	"net/http"
	"net/url"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/prefetch"
)

// PrefetchReport is the prefetch cache's report for one namespace.
type PrefetchReport struct {
	Namespace string `json:"namespace"`
	prefetch.Report
}

// Inspector is an optional interface of a Node that can show what its prefetch cache does.
type Inspector interface {
	Jobs(ctx context.Context) ([]PrefetchReport, error)
	Explain(ctx context.Context, portal, path string) (prefetch.Explanation, error)
	// Trace writes the reads of a portal's namespace as CSV, for the given time or, if that is 0, until ctx ends.
	Trace(ctx context.Context, portal string, duration time.Duration, w io.Writer) error
}

func inspectRoutes(mux *http.ServeMux, n Node) {
	node, ok := n.(Inspector)
	if !ok {
		return
	}
	mux.HandleFunc("GET /v1/jobs", func(w http.ResponseWriter, r *http.Request) {
		v, err := node.Jobs(r.Context())
		send(w, v, err)
	})
	mux.HandleFunc("GET /v1/explain", func(w http.ResponseWriter, r *http.Request) {
		v, err := node.Explain(r.Context(), r.URL.Query().Get("portal"), r.URL.Query().Get("path"))
		send(w, v, err)
	})
	mux.HandleFunc("GET /v1/trace", func(w http.ResponseWriter, r *http.Request) {
		duration, err := time.ParseDuration(r.URL.Query().Get("for"))
		if err != nil {
			send(w, nil, &fabric.Error{Op: "trace", Code: fabric.Invalid, Err: err})
			return
		}
		out := &trackingWriter{w: flushing{w}}
		if err := node.Trace(r.Context(), r.URL.Query().Get("portal"), duration, out); err != nil {
			if out.started {
				panic(http.ErrAbortHandler)
			}
			send(w, nil, err)
		}
	})
}

// flushing sends each write to the client at once.
type flushing struct{ w http.ResponseWriter }

func (f flushing) Write(p []byte) (int, error) {
	n, err := f.w.Write(p)
	if err == nil {
		err = http.NewResponseController(f.w).Flush()
	}
	return n, err
}

// Jobs implements Inspector.
func (c *Client) Jobs(ctx context.Context) ([]PrefetchReport, error) {
	return get[[]PrefetchReport](ctx, c, "/v1/jobs")
}

// Explain implements Inspector.
func (c *Client) Explain(ctx context.Context, portal, path string) (prefetch.Explanation, error) {
	return get[prefetch.Explanation](ctx, c, withPath("/v1/explain", portal, path))
}

// Trace implements Inspector.
func (c *Client) Trace(ctx context.Context, portal string, duration time.Duration, w io.Writer) error {
	route := "/v1/trace?" + url.Values{"portal": {portal}, "for": {duration.String()}}.Encode()
	return c.call(ctx, http.MethodGet, route, nil, func(r io.Reader) error {
		_, err := io.Copy(w, r)
		return err
	})
}
