package direct

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/internal/hedge"
	"github.com/spokefs/spokefs/internal/socket"
	"github.com/spokefs/spokefs/internal/stall"
	"github.com/spokefs/spokefs/internal/tlsbatch"
	"github.com/spokefs/spokefs/storage/transfer/wanlimit"
)

const (
	// connectLimit is how long a request waits for a bucket that a firewall hides.
	connectLimit = 5 * time.Second
	// stallLimit is how long the bucket may take to answer, and then to send more. It is long, because a busy bucket would
	// be as slow for the hub.
	stallLimit = 30 * time.Second
	// idleLimit is how long a connection is kept. S3 closes one after 20 s, and a PUT that meets that is not repeated.
	idleLimit = 15 * time.Second
)

var errStalled = fmt.Errorf("the bucket has been silent for %v", stallLimit)

// client makes requests with signed URLs.
type client struct {
	// transport is used without an http.Client, which would follow redirects and put the URL into its errors.
	transport      *http.Transport
	dial           func(ctx context.Context, addr string) (net.Conn, error)
	limiter        *wanlimit.Limiter // may be nil
	sent, received atomic.Int64
	answers        hedge.Hedger
}

func newClient(deps Deps) *client {
	c := &client{dial: deps.Dial, limiter: deps.Limiter}
	c.transport = &http.Transport{ // HTTP/1.1, since several connections move more than one
		DialContext: c.connect, DialTLSContext: c.connectTLS,
		IdleConnTimeout: idleLimit, MaxIdleConnsPerHost: maxAhead + maxDemand, MaxResponseHeaderBytes: 64 << 10, DisableCompression: true,
	}
	return c
}

func (c *client) connect(ctx context.Context, _, addr string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, connectLimit) // the transport lets a dial outlive its request
	defer cancel()
	conn, err := c.dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	return socket.WithLargeWrites(countedConn{conn, c}), nil
}

// readSize is the most bytes that one system call reads below TLS.
const readSize = 256 << 10

// connectTLS returns a connection that moves several TLS records per system call.
func (c *client) connectTLS(ctx context.Context, network, addr string) (net.Conn, error) {
	conn, err := c.connect(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, stallLimit)
	defer cancel()
	host, _, _ := net.SplitHostPort(addr) // the transport has joined it
	below := &tlsbatch.Socket{Conn: conn}
	secured := tls.Client(below, &tls.Config{ServerName: host})
	if err := secured.HandshakeContext(ctx); err != nil {
		conn.Close()
		return nil, err
	}
	return socket.WithLargeWrites(below.Start(secured, readSize)), nil
}

// get returns n bytes at off of an object. It hedges only the wait for the answer. A slow body may be the link's doing, and a
// second copy would then make it worse.
func (c *client) get(ctx context.Context, url URL, off, n int64) (io.ReadCloser, error) {
	var first, second io.ReadCloser
	askFirst := func(racing context.Context) (err error) {
		first, err = c.ask(ctx, racing, url, off, n)
		return err
	}
	askSecond := func(racing context.Context) bool {
		second, _ = c.ask(ctx, racing, url, off, n)
		return second != nil
	}
	secondWon, err := c.answers.Do(ctx, 0, nil, askFirst, askSecond)
	if !secondWon {
		return first, err
	}
	if first != nil {
		first.Close()
	}
	return second, nil
}

// ask makes one request. racing ends it only until it is answered. Its errors do not quote the reply, in which a store may
// repeat the request.
func (c *client) ask(ctx, racing context.Context, url URL, off, n int64) (io.ReadCloser, error) {
	ctx, watchdog := stall.Watch(ctx, stallLimit)
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, string(url), nil)
	if err != nil {
		watchdog.Close()
		return nil, errMalformed
	}
	request.Header.Set("Range", RangeHeader(off, n))
	leaveRace := context.AfterFunc(racing, watchdog.Close)
	reply, err := c.transport.RoundTrip(request)
	watchdog.Restart(0)
	if lost := !leaveRace(); lost && err == nil {
		reply.Body.Close()
		err = context.Cause(racing)
	}
	if err != nil {
		err = explain(ctx, err)
		watchdog.Close()
		return nil, fmt.Errorf("get from %s: %w", request.URL.Host, err)
	}
	b := &body{from: reply.Body, ctx: ctx, watchdog: watchdog}
	whole := reply.StatusCode == http.StatusOK && off == 0
	part := reply.StatusCode == http.StatusPartialContent &&
		strings.HasPrefix(reply.Header.Get("Content-Range"), fmt.Sprintf("bytes %d-", off))
	if !whole && !part {
		b.Close()
		return nil, fmt.Errorf("get from %s: status %d%s", request.URL.Host, reply.StatusCode, advice(reply.StatusCode))
	}
	return b, nil
}

func advice(status int) string {
	switch status {
	case http.StatusBadRequest, http.StatusUnauthorized, http.StatusForbidden:
		return " (the URL has expired or is refused: check the hub's clock, and whether the bucket admits this network)"
	case http.StatusOK, http.StatusPartialContent:
		return " (the reply has another range)"
	}
	return ""
}

// body ends its request if a Read stalls. The time between two Reads does not count.
type body struct {
	from     io.ReadCloser
	ctx      context.Context
	watchdog *stall.Watchdog
}

// Read implements io.Reader.
func (b *body) Read(p []byte) (int, error) {
	b.watchdog.Restart(stallLimit)
	n, err := b.from.Read(p)
	b.watchdog.Restart(0)
	if err != nil && err != io.EOF {
		err = explain(b.ctx, err)
	}
	return n, err
}

// Close implements io.Closer.
func (b *body) Close() error {
	defer b.watchdog.Close()
	return b.from.Close()
}

// explain returns an error that is safe to log. Those of net/http may quote a malformed reply, which may have the URL.
func explain(ctx context.Context, err error) error {
	if cause := context.Cause(ctx); cause == stall.Err {
		return errStalled
	} else if cause != nil {
		return cause
	}
	if text := err.Error(); strings.Contains(text, `"`) && !strings.HasPrefix(text, "tls:") {
		return errors.New("the reply is not valid HTTP")
	}
	return err
}

// countedConn counts a connection's bytes as those of the WAN.
type countedConn struct {
	net.Conn
	client *client
}

// Read implements net.Conn.
func (c countedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.client.received.Add(int64(n))
	if c.client.limiter != nil {
		c.client.limiter.Received(n)
	}
	return n, err
}

// Write implements net.Conn.
func (c countedConn) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p)
	c.client.sent.Add(int64(n))
	if c.client.limiter != nil {
		c.client.limiter.Sent(n)
	}
	return n, err
}
