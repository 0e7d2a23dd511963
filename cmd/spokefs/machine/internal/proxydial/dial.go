// Package proxydial reaches a hub through the HTTP proxy that HTTPS_PROXY names. The proxy carries our TLS connection, and
// cannot look into it.
package proxydial

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"time"

	"golang.org/x/net/http/httpproxy"
)

// Dialer connects to a host:port.
type Dialer = func(ctx context.Context, addr string) (net.Conn, error)

const (
	// proxyTime is how long the proxy may take to connect.
	proxyTime = 10 * time.Second
	// maxReply bounds the head of the proxy's reply.
	maxReply = 64 << 10
)

// New returns a dialer that follows a configuration such as httpproxy.FromEnvironment's. If the proxy fails it connects
// directly, because the variable is often set for other programs, on machines that reach their hub without it.
func New(cfg *httpproxy.Config, direct Dialer) Dialer {
	proxyFor := cfg.ProxyFunc()
	return func(ctx context.Context, addr string) (net.Conn, error) {
		proxy, err := proxyFor(&url.URL{Scheme: "https", Host: addr})
		if proxy == nil || err != nil {
			return direct(ctx, addr)
		}
		c, refused := tunnel(ctx, proxy, addr, direct)
		if refused == nil {
			return c, nil
		}
		if c, err = direct(ctx, addr); err != nil {
			return nil, fmt.Errorf("through the proxy %s: %v; directly: %w", proxy.Host, refused, err)
		}
		return c, nil
	}
}

func tunnel(ctx context.Context, proxy *url.URL, addr string, direct Dialer) (net.Conn, error) {
	port := map[string]string{"http": "80", "https": "443"}[proxy.Scheme]
	if port == "" {
		return nil, fmt.Errorf("the scheme %q is not supported", proxy.Scheme)
	}
	limit := proxyTime
	if deadline, ok := ctx.Deadline(); ok { // leave time for the direct attempt
		limit = min(limit, time.Until(deadline)/2)
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	raw, err := direct(ctx, net.JoinHostPort(proxy.Hostname(), cmp.Or(proxy.Port(), port)))
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, func() { raw.Close() })
	c := raw
	if proxy.Scheme == "https" {
		c = tls.Client(raw, &tls.Config{ServerName: proxy.Hostname()})
	}
	if err = connect(c, addr, proxy.User); !stop() {
		err = ctx.Err()
	}
	if err != nil {
		raw.Close()
		return nil, err
	}
	return c, nil
}

// connect asks for a tunnel. The hub says nothing before our first message, so no byte may follow the reply.
func connect(c net.Conn, addr string, user *url.Userinfo) error {
	request := &http.Request{Method: http.MethodConnect, URL: &url.URL{Opaque: addr},
		Host: addr, Header: http.Header{"User-Agent": {"spokefs"}}}
	if user != nil {
		password, _ := user.Password()
		request.Header.Set("Proxy-Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(user.Username()+":"+password)))
	}
	if err := request.Write(c); err != nil {
		return err
	}
	in := bufio.NewReader(io.LimitReader(c, maxReply))
	switch reply, err := http.ReadResponse(in, request); {
	case err != nil:
		return err
	case reply.StatusCode/100 != 2:
		return fmt.Errorf("it answered %d %s", reply.StatusCode, http.StatusText(reply.StatusCode))
	case in.Buffered() > 0:
		return errors.New("it sent more than its reply")
	}
	return nil
}
