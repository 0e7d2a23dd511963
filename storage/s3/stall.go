package s3

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
)

// A request that has stalled is usually answered at once on another connection, so it is cheaper to give it up early.
const (
	// firstAnswerTime is how long the first attempt of a request without a body waits for its answer.
	firstAnswerTime = 2 * time.Second
	// slowUpload is the rate, in bytes per second, that a first attempt allows for sending and storing its body.
	slowUpload = 2 << 20
	// bodyStallTime is how long the body of an answer may bring no byte.
	bodyStallTime = 5 * time.Second
)

var errStalled = errors.New("the request stalled")

// answerTime returns how long an attempt waits for the headers of its answer, or 0 if only Config.Timeout applies.
// It grows with each attempt and the last has no limit, so a store that is merely slow still works.
func answerTime(attempt, attempts int, bodySize int64) time.Duration {
	if attempt >= attempts {
		return 0
	}
	limit := firstAnswerTime
	if bodySize > 0 {
		limit = 2*firstAnswerTime + time.Duration(bodySize)*time.Second/slowUpload
	}
	for range min(attempt-1, 4) {
		limit *= 3
	}
	return limit
}

// stallGuard ends requests that have stalled, which closes their connections. The SDK then tries again.
type stallGuard struct{ client aws.HTTPClient }

// Do implements aws.HTTPClient.
func (g stallGuard) Do(r *http.Request) (*http.Response, error) {
	var attempt, attempts int
	fmt.Sscanf(r.Header.Get("Amz-Sdk-Request"), "attempt=%d; max=%d", &attempt, &attempts)
	ctx, cancel := context.WithCancelCause(r.Context())
	timer := time.AfterFunc(time.Hour, func() { cancel(errStalled) })
	timer.Stop()
	if limit := answerTime(attempt, attempts, r.ContentLength); limit > 0 {
		// The wait for a free connection does not count.
		ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { timer.Reset(limit) }})
	}
	answer, err := g.client.Do(r.WithContext(ctx))
	timer.Stop()
	if err != nil {
		defer cancel(nil)
		return nil, stalledOr(ctx, err)
	}
	answer.Body = &guardedBody{answer.Body, ctx, cancel, timer}
	return answer, nil
}

// stalledOr keeps the guard's own cancellation from looking like the caller's, which is not retried.
func stalledOr(ctx context.Context, err error) error {
	if err != nil && err != io.EOF && context.Cause(ctx) == errStalled {
		return errStalled
	}
	return err
}

type guardedBody struct {
	io.ReadCloser
	ctx    context.Context
	cancel context.CancelCauseFunc
	timer  *time.Timer
}

// Read implements io.Reader.
func (b *guardedBody) Read(p []byte) (int, error) {
	b.timer.Reset(bodyStallTime)
	defer b.timer.Stop()
	n, err := b.ReadCloser.Read(p)
	return n, stalledOr(b.ctx, err)
}

// Close implements io.Closer.
func (b *guardedBody) Close() error {
	defer b.cancel(nil)
	return b.ReadCloser.Close()
}
