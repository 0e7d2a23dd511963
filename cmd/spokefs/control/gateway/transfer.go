package gateway

import (
	"context"
	"io"
	"net/http"
	"net/netip"
	"net/url"

	"github.com/spokefs/spokefs/fabric"
)

// This file keeps track of the caller while a request runs: a transfer ends with the caller's right to it, and the
// access audit names the caller.

// transfers are the routes that move users' data, for as long as the client likes.
var transfers = map[string]bool{"GET /v1/file": true, "PUT /v1/file": true, "GET /v1/access-audit/export": true}

// guardTransfer makes a transfer fail once its caller would be refused. It returns the writer for the answer.
func (c *call) guardTransfer(w http.ResponseWriter) http.ResponseWriter {
	if c.caller.secret == "" || !transfers[routeOf(c.request)] {
		return w
	}
	if c.request.Method == http.MethodGet {
		return guardedWriter{w, c}
	}
	if c.request.Body != nil {
		c.request = c.request.WithContext(c.request.Context())
		c.request.Body = guardedBody{c.request.Body, c}
	}
	return w
}

// reauthorize returns a *Refusal if the caller's token or role has been withdrawn, as far as this node knows.
func (c *call) reauthorize() error {
	identity, ok := c.g.deps.Hub.Identify(c.caller.secret)
	if !ok {
		return unauthorized("the token has expired or was removed during the transfer")
	}
	now := *c
	now.caller.Identity = identity
	return now.authorize()
}

type guardedWriter struct {
	http.ResponseWriter
	call *call
}

func (w guardedWriter) Write(p []byte) (int, error) {
	if err := w.call.reauthorize(); err != nil {
		return 0, err
	}
	return w.ResponseWriter.Write(p)
}

// Unwrap lets an http.ResponseController flush.
func (w guardedWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

type guardedBody struct {
	io.ReadCloser
	call *call
}

// Read checks afterwards, since the client decides how long it takes.
func (b guardedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if refusal := b.call.reauthorize(); refusal != nil {
		return 0, refusal
	}
	return n, err
}

// callerHeader tells the node that runs a request who has made it. Its value is a URL query with "user" and "from".
const callerHeader = "Spokefs-Caller"

func (c Caller) header() string { return url.Values{"user": {c.User}, "from": {c.From}}.Encode() }

type originKey struct{}

// withOrigins puts the caller of each request into its context.
func withOrigins(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		caller, _ := url.ParseQuery(r.Header.Get(callerHeader))
		from, _ := netip.ParseAddrPort(caller.Get("from")) // the socket's callers have no address
		origin := fabric.Origin{User: caller.Get("user"), Client: from.Addr()}
		next.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), originKey{}, origin)))
	})
}

// Origin describes the caller of a route of Deps.Local for the access audit.
func Origin(ctx context.Context) *fabric.Origin {
	origin, _ := ctx.Value(originKey{}).(fabric.Origin)
	origin.Protocol = "admin"
	return &origin
}
