package gateway

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"sync"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/internal/crash"
)

const jsonType = "application/json"

// maxHeld bounds an answer that is held in memory, in bytes.
const maxHeld = 64 << 20

// heldResponse keeps an answer from the client until release, so that it can be audited, filtered or taken back.
type heldResponse struct {
	out     http.ResponseWriter
	streams bool // a successful answer passes through once the route flushes it, as one with progress does

	status   int
	body     bytes.Buffer
	released bool
}

func (h *heldResponse) Header() http.Header { return h.out.Header() }

func (h *heldResponse) WriteHeader(status int) { h.status = cmp.Or(h.status, status) }

func (h *heldResponse) Write(p []byte) (int, error) {
	if !h.released && h.body.Len()+len(p) > maxHeld {
		if h.Flush(); !h.released {
			panic(http.ErrAbortHandler)
		}
	}
	if h.released {
		return h.out.Write(p)
	}
	return h.body.Write(p)
}

// Flush implements http.Flusher.
func (h *heldResponse) Flush() {
	if h.streams && h.err() == nil {
		h.release()
		http.NewResponseController(h.out).Flush()
	}
}

func (h *heldResponse) reset() {
	h.status = 0
	h.body.Reset()
}

// failure is the body of a failed request, and the error that it describes.
type failure struct {
	Code    fabric.Code `json:"code"`
	Message string      `json:"error"`
}

func (f *failure) Error() string { return f.Message }
func (f *failure) Unwrap() error { return f.Code }

// err returns the error that the answer reports.
func (h *heldResponse) err() error {
	if h.status == 0 || h.status == http.StatusOK {
		return nil
	}
	f := &failure{Code: fabric.Internal, Message: http.StatusText(h.status)}
	json.Unmarshal(h.body.Bytes(), f)
	return f
}

// rewrite replaces a successful answer.
func (h *heldResponse) rewrite(change func(body []byte) (any, error)) {
	v, err := change(h.body.Bytes())
	if h.reset(); err != nil {
		sendError(h, err)
		return
	}
	json.NewEncoder(h).Encode(v)
}

func (h *heldResponse) release() {
	if h.released {
		return
	}
	h.released = true
	h.out.WriteHeader(cmp.Or(h.status, http.StatusOK))
	h.out.Write(h.body.Bytes())
}

// handlerTransport is an http.RoundTripper that calls a handler in this process.
type handlerTransport http.HandlerFunc

// RoundTrip implements http.RoundTripper.
func (t handlerTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if r = r.Clone(r.Context()); r.Body == nil {
		r.Body = http.NoBody
	}
	body, pipe := io.Pipe()
	w := &pipedResponse{PipeWriter: pipe, header: http.Header{}, status: make(chan int, 1)}
	go func() {
		defer func() {
			if cause := recover(); cause != nil { // a handler may break off its response
				crash.Recovered(cause)
				w.WriteHeader(http.StatusBadGateway)
				pipe.CloseWithError(fmt.Errorf("the answer broke off: %v", cause))
			}
			w.WriteHeader(http.StatusOK)
			pipe.Close()
		}()
		t(w, r)
	}()
	status := <-w.status
	return &http.Response{StatusCode: status, Status: http.StatusText(status),
		Header: http.Header{}, Body: body, ContentLength: -1, Request: r}, nil
}

// pipedResponse is the http.ResponseWriter of a handlerTransport.
type pipedResponse struct {
	*io.PipeWriter
	header http.Header
	status chan int
	once   sync.Once
}

func (w *pipedResponse) Header() http.Header { return w.header }

func (w *pipedResponse) WriteHeader(status int) { w.once.Do(func() { w.status <- status }) }

func (w *pipedResponse) Write(p []byte) (int, error) {
	w.WriteHeader(http.StatusOK)
	return w.PipeWriter.Write(p)
}

// Flush implements http.Flusher. A pipe has no buffer.
func (w *pipedResponse) Flush() {}
