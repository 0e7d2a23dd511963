package s3

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"

	"github.com/spokefs/spokefs/internal/stall"
	"github.com/spokefs/spokefs/internal/throttle"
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

// answerTime returns how long an attempt may make no progress before its answer, or 0 if only Config.Timeout applies.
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
type stallGuard struct {
	client  aws.HTTPClient
	timeout time.Duration // Config.Timeout
}

// newStallGuard takes over from the client's own timeout, which would also end a transfer that makes progress.
func newStallGuard(client aws.HTTPClient, timeout time.Duration) stallGuard {
	if own, ok := client.(*awshttp.BuildableClient); ok {
		client = own.WithTimeout(0)
	}
	return stallGuard{client, timeout}
}

// Do implements aws.HTTPClient.
func (g stallGuard) Do(r *http.Request) (*http.Response, error) {
	var attempt, attempts int
	fmt.Sscanf(r.Header.Get("Amz-Sdk-Request"), "attempt=%d; max=%d", &attempt, &attempts)
	ctx, watchdog := stall.Watch(r.Context(), g.timeout)
	if limit := min(answerTime(attempt, attempts, r.ContentLength), g.timeout); limit > 0 {
		// The wait for a free connection does not count.
		ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { watchdog.Restart(limit) }})
	}
	r = r.WithContext(ctx)
	r.Body = stall.Body(ctx, r.Body)
	answer, err := g.client.Do(r)
	if err != nil {
		defer watchdog.Close()
		return nil, stall.Explain(ctx, err)
	}
	if answer.StatusCode == http.StatusServiceUnavailable || answer.StatusCode == http.StatusTooManyRequests {
		throttle.Refused(ctx) // the SDK's retries hide this from the caller
	}
	watchdog.Restart(0)
	answer.Body = &guardedBody{answer.Body, ctx, watchdog, min(bodyStallTime, g.timeout)}
	return answer, nil
}

// guardedBody is watched only during a Read, since the rest is the caller's time.
type guardedBody struct {
	io.ReadCloser
	ctx      context.Context
	watchdog *stall.Watchdog
	limit    time.Duration
}

// Read implements io.Reader.
func (b *guardedBody) Read(p []byte) (int, error) {
	b.watchdog.Restart(b.limit)
	defer b.watchdog.Restart(0)
	n, err := b.ReadCloser.Read(p)
	return n, stall.Explain(b.ctx, err)
}

// Close implements io.Closer.
func (b *guardedBody) Close() error {
	defer b.watchdog.Close()
	return b.ReadCloser.Close()
}
