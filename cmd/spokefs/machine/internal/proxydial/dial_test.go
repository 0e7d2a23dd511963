package proxydial

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"golang.org/x/net/http/httpproxy"
)

func TestProxyOrDirect(t *testing.T) {
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodConnect || r.Header.Get("Proxy-Authorization") != "Basic dTpzQGNyZXQ=" {
			w.WriteHeader(http.StatusProxyAuthRequired)
			return
		}
		c, _, _ := http.NewResponseController(w).Hijack()
		defer c.Close()
		io.WriteString(c, "HTTP/1.1 200 Connection established\r\n\r\n")
		c.Read(make([]byte, 1))
		io.WriteString(c, "proxy to "+r.Host)
	}))
	defer proxy.Close()
	at := proxy.Listener.Addr().String()
	direct := func(ctx context.Context, addr string) (net.Conn, error) {
		switch addr {
		case at:
			return new(net.Dialer).DialContext(ctx, "tcp", addr)
		case "far.test:7070":
			return nil, errors.New("no route")
		}
		near, far := net.Pipe()
		go func() {
			defer far.Close()
			far.Read(make([]byte, 1))
			io.WriteString(far, "direct")
		}()
		return near, nil
	}
	for _, c := range []struct{ proxy, noProxy, hub, want string }{
		{"", "", "hub.test:7070", "direct"},
		{"http://u:s%40cret@" + at, "", "far.test:7070", "proxy to far.test:7070"},
		{"u:s%40cret@" + at, "", "[2001:db8::1]:7070", "proxy to [2001:db8::1]:7070"},
		{"http://u:s%40cret@" + at, ".test", "hub.test:7070", "direct"},
		{"http://u:s%40cret@" + at, "10.0.0.0/8", "10.1.2.3:7070", "direct"},
		{"http://u:wrong@" + at, "", "hub.test:7070", "direct"},
		{"http://u:wrong@" + at, "", "far.test:7070", "through the proxy " + at + ": it answered 407 Proxy Authentication Required; directly: no route"},
		{"socks5://" + at, "", "far.test:7070", `the scheme "socks5" is not supported; directly: no route`},
	} {
		conn, err := New(&httpproxy.Config{HTTPSProxy: c.proxy, NoProxy: c.noProxy}, direct)(t.Context(), c.hub)
		var got []byte
		if err == nil {
			conn.Write([]byte{0})
			got, _ = io.ReadAll(conn)
			conn.Close()
		} else {
			got = []byte(err.Error())
		}
		if !strings.HasSuffix(string(got), c.want) || strings.Contains(string(got), "wrong") {
			t.Errorf("%+v: %s", c, got)
		}
	}
}
