package s3

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"testing"
	"time"
)

// serving starts a server without buckets, and returns a function that connects to it and sends text.
func serving(t *testing.T, cfg Config) (dial func(text string) net.Conn) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- New(cfg, nil, anyKeys{}, nil).serve(ctx, l) }()
	t.Cleanup(func() { cancel(); <-done })
	return func(text string) net.Conn {
		c, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { c.Close() })
		io.WriteString(c, text)
		return c
	}
}

const healthRequest = "GET /spokefs-health HTTP/1.1\r\nHost: h\r\n\r\n"

func expectOK(t *testing.T, c net.Conn) {
	t.Helper()
	if r, err := http.ReadResponse(bufio.NewReader(c), nil); err != nil || r.StatusCode != http.StatusOK {
		t.Fatalf("%+v, %v", r, err)
	}
}

func TestIdleConnectionsMakeRoom(t *testing.T) {
	dial := serving(t, Config{MaxConnections: 3, IdleTimeout: time.Hour, StallTimeout: time.Hour})
	silent, busy := dial(""), dial(healthRequest[:20])
	for range 10 {
		expectOK(t, dial(healthRequest))
	}
	io.WriteString(busy, healthRequest[20:])
	expectOK(t, busy)
	// With all other slots in the middle of requests, only the connection that never sent anything can go.
	for range 3 {
		dial(healthRequest[:20])
	}
	if _, err := io.Copy(io.Discard, silent); err != nil {
		t.Error(err)
	}
}

func TestSilentConnectionsAreClosed(t *testing.T) {
	for sent, cfg := range map[string]Config{
		"":                 {IdleTimeout: 50 * time.Millisecond, StallTimeout: time.Hour},
		healthRequest:      {IdleTimeout: 50 * time.Millisecond, StallTimeout: time.Hour},
		healthRequest[:20]: {IdleTimeout: time.Hour, StallTimeout: 50 * time.Millisecond},
	} {
		c := serving(t, cfg)(sent)
		c.SetReadDeadline(time.Now().Add(time.Minute))
		if _, err := io.Copy(io.Discard, c); errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("the connection stays open after %q", sent)
		}
	}
}

func TestAChunkedBodyDoesNotSpoilTheNextRequest(t *testing.T) {
	c := serving(t, Config{})("PUT /b/k?unknown HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n1\r\nx\r\n0\r\n\r\n")
	r, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil || r.StatusCode != http.StatusNotImplemented {
		t.Fatalf("%+v, %v", r, err)
	}
	io.Copy(io.Discard, r.Body)
	io.WriteString(c, healthRequest)
	expectOK(t, c)
}
