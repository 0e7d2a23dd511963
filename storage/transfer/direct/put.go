package direct

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/spokefs/spokefs/internal/lent"
	"github.com/spokefs/spokefs/internal/stall"
)

var errUnverified = errors.New("the store has not confirmed the checksum")

// put makes a signed PUT. The parts are not read after it has returned.
func (c *client) put(ctx context.Context, u Upload, parts [][]byte) error {
	ctx, watchdog := stall.Watch(ctx, stallLimit)
	defer watchdog.Close()
	body := lent.NewBody(parts...)
	defer body.End()
	request, err := http.NewRequestWithContext(ctx, http.MethodPut, string(u.URL), stall.Body(ctx, io.NopCloser(body)))
	if err != nil {
		return errors.New("the hub's URL is malformed")
	}
	request.ContentLength = lengthOf(parts)
	for name, value := range u.Headers {
		request.Header.Set(name, value)
	}
	reply, err := c.transport.RoundTrip(request)
	if err != nil {
		return fmt.Errorf("put to %s: %w", request.URL.Host, explain(ctx, err))
	}
	defer reply.Body.Close()
	switch {
	case reply.StatusCode != http.StatusOK && reply.StatusCode != http.StatusCreated:
		return fmt.Errorf("put to %s: status %d%s", request.URL.Host, reply.StatusCode, advice(reply.StatusCode))
	case reply.Header.Get(u.Echoed) != request.Header.Get(u.Echoed):
		return fmt.Errorf("put to %s: %w", request.URL.Host, errUnverified)
	}
	_, _ = io.CopyN(io.Discard, reply.Body, maxReplyBody) // so that the connection can be used again
	return nil
}

// maxReplyBody is more than any store says about a stored object, in bytes.
const maxReplyBody = 16 << 10
