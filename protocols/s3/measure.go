package s3

import (
	"bytes"
	"context"
	"errors"
	"net/http"
	"strings"

	"github.com/gofiber/fiber/v3"
	"github.com/valyala/fasthttp"

	"github.com/spokefs/spokefs/fabric/observe"
)

// operationNames is all that operationOf returns.
var operationNames = strings.Fields("get_object head_object put_object copy_object delete_object delete_objects list_objects " +
	"list_buckets head_bucket create_multipart_upload upload_part complete_multipart_upload abort_multipart_upload other")

// operationOf names a request. Rare operations are "other", so that clients cannot add time series.
func operationOf(r *fasthttp.Request, bucket, key string) string {
	h, query := &r.Header, r.URI().QueryArgs()
	rare := [...]string{"tagging", "acl", "attributes", "policy", "location", "versioning", planParam, jobsParam, nodeParam}
	for _, subresource := range rare {
		if query.Has(subresource) {
			return "other"
		}
	}
	multipart := query.Has("uploadId")
	switch onObject := key != ""; {
	case bucket == "" && h.IsGet():
		return "list_buckets"
	case !onObject && h.IsGet() && !query.Has("uploads"):
		return "list_objects"
	case !onObject && h.IsHead():
		return "head_bucket"
	case !onObject && h.IsPost() && query.Has("delete"):
		return "delete_objects"
	case !onObject && h.IsPost(): // a form upload
		return "put_object"
	case !onObject:
	case h.IsGet() && !multipart:
		return "get_object"
	case h.IsHead():
		return "head_object"
	case h.IsPut() && multipart:
		return "upload_part"
	case h.IsPut() && len(h.Peek("X-Amz-Copy-Source")) > 0:
		return "copy_object"
	case h.IsPut():
		return "put_object"
	case h.IsDelete() && multipart:
		return "abort_multipart_upload"
	case h.IsDelete():
		return "delete_object"
	case h.IsPost() && multipart:
		return "complete_multipart_upload"
	case h.IsPost() && query.Has("uploads"):
		return "create_multipart_upload"
	}
	return "other"
}

// measuredCall is a request in progress. It is stored in the request, which closes it once the response has been
// written: the body of a GET is read after its handler has returned.
type measuredCall struct {
	call   observe.Call
	result observe.Result
}

type measuredCallKey struct{}

// Close implements io.Closer.
func (m *measuredCall) Close() error {
	m.call.End(m.result)
	return nil
}

// sent records how much of a GET's body was sent, and why the rest could not be read. m may be nil.
func (m *measuredCall) sent(n int, readErr error) {
	if m == nil {
		return
	}
	m.result.Bytes += int64(n)
	if readErr != nil {
		m.result.Outcome, m.result.Err = observe.Failed, readErr
	}
}

// partOf makes the reads of a body part of a request's measurement and trace.
func (b *body) partOf(request context.Context) *body {
	b.call, _ = request.Value(measuredCallKey{}).(*measuredCall)
	b.ctx = observe.Inherit(b.ctx, request)
	return b
}

const (
	// maxWatchedBody is the largest request whose duration says more about the node than about the client's link.
	maxWatchedBody = 1 << 20
	// chunkedLength is fasthttp's length of a body that comes in chunks.
	chunkedLength = -1
)

// measure returns the middleware that counts and times requests, around next. meter may be nil.
func measure(meter *observe.Meter, next fiber.Handler) fiber.Handler {
	if meter == nil {
		return next
	}
	ops := map[string]*observe.Op{}
	for _, name := range operationNames {
		ops[name] = meter.Op("s3", name)
	}
	return func(c fiber.Ctx) error {
		request := c.RequestCtx()
		path := string(bytes.TrimPrefix(request.Path(), []byte("/")))
		bucket, key, _ := strings.Cut(path, "/")
		name := operationOf(&request.Request, bucket, key)
		m := &measuredCall{
			ops[name].BeginAfter(string(request.Request.Header.Peek(observe.TraceParent))), observe.Result{Portal: bucket, Name: key},
		}
		request.SetUserValue(measuredCallKey{}, m)
		if m.call.Traced() {
			request.SetUserValue(observe.SpanKey{}, m.call.Span())
		}
		if size := request.Request.Header.ContentLength(); size == chunkedLength || size > maxWatchedBody {
			m.call.Unwatch()
		}
		defer m.call.Unwatch() // the client sets the pace of the response
		err := next(c)
		status := c.Response().StatusCode()
		if routing, ok := errors.AsType[*fiber.Error](err); ok {
			status = routing.Code
		} else if err != nil {
			status = http.StatusInternalServerError
		}
		switch {
		case status >= 500 && status != http.StatusNotImplemented:
			m.result.Outcome, m.result.Err = observe.Failed, errors.New(http.StatusText(status))
		case status >= 400:
			m.result.Outcome = observe.Refused
		case name == "put_object" || name == "upload_part":
			m.result.Bytes = uploadSize(&request.Request.Header)
		}
		return err
	}
}

// uploadSize returns the size of an uploaded object or part, without the framing of a streamed signature.
func uploadSize(h *fasthttp.RequestHeader) int64 {
	if n, err := fasthttp.ParseUint(h.Peek("X-Amz-Decoded-Content-Length")); err == nil {
		return int64(n)
	}
	return int64(h.ContentLength())
}
