package local

import (
	"context"
	"io"
	"net/http"
	"sync/atomic"
)

// CloudFront makes a store's HTTP handler as slow as a cloud's. The zero value adds no time.
type CloudFront struct {
	cloud      atomic.Pointer[Cloud]
	gets, puts requestLog
}

// Set changes the limits for the requests that begin from now on.
func (f *CloudFront) Set(c Cloud) { f.cloud.Store(&c) }

// TakeRequests returns the requests since the last call.
func (f *CloudFront) TakeRequests() (gets, puts Requests) { return f.gets.take(), f.puts.take() }

// Before returns a handler that delays requests and their bodies on the way to store. GET and HEAD have the limits of Get,
// and all other methods those of Put.
func (f *CloudFront) Before(store http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var c Cloud
		if set := f.cloud.Load(); set != nil {
			c = *set
		}
		log, limits := &f.puts, c.Put
		if r.Method == http.MethodGet || r.Method == http.MethodHead {
			log, limits = &f.gets, c.Get
		}
		request := log.begin(c, limits)
		defer request.end()
		if err := request.awaitAnswer(r.Context()); err != nil {
			slowDown(w, r)
			return
		}
		if log == &f.gets {
			w = pacedReply{w, r.Context(), request}
		} else if r.Body != http.NoBody {
			r.Body = pacedBody{r.Body, r.Context(), request}
		}
		store.ServeHTTP(w, r)
	})
}

// slowDown answers as S3 does above its request rate.
func slowDown(w http.ResponseWriter, r *http.Request) {
	io.Copy(io.Discard, r.Body)
	w.Header().Set("Content-Type", "application/xml")
	w.WriteHeader(http.StatusServiceUnavailable)
	io.WriteString(w, "<Error><Code>SlowDown</Code><Message>Please reduce your request rate.</Message></Error>")
}

type pacedReply struct {
	http.ResponseWriter
	ctx     context.Context
	request *cloudRequest
}

// Write implements io.Writer.
func (w pacedReply) Write(p []byte) (int, error) {
	if err := w.request.move(w.ctx, len(p)); err != nil {
		return 0, err
	}
	return w.ResponseWriter.Write(p)
}

type pacedBody struct {
	io.ReadCloser
	ctx     context.Context
	request *cloudRequest
}

// Read implements io.Reader.
func (b pacedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if ended := b.request.move(b.ctx, n); ended != nil {
		return 0, ended
	}
	return n, err
}
