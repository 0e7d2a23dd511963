package api

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/fabric"
)

// DefaultPort is the port of an address that names none.
const DefaultPort = "7443"

const connectTimeout = 10 * time.Second

// Config says how to reach a hub.
type Config struct {
	// URLs are the API addresses of one or more hub nodes. A request that could not be sent goes to the next.
	URLs []string
	// Token is an API token, or the secret of a session. Only signing in works without one.
	Token string
	// Fingerprint pins the hub's certificate authority, or else its one certificate: "sha256:" and 64 hexadecimal digits.
	// Without it, the certificate must be for the URL's host and be signed by one of RootCAs.
	Fingerprint string
	// RootCAs defaults to those of the system.
	RootCAs *x509.CertPool
}

// ParseURL parses the address of a hub node's API. HOST and HOST:PORT stand for https, and the former for DefaultPort.
func ParseURL(text string) (*url.URL, error) {
	full := strings.TrimRight(strings.TrimSpace(text), "/")
	bare := !strings.Contains(full, "://")
	if bare {
		full = "https://" + full
	}
	u, err := url.Parse(strings.TrimSuffix(full, Prefix))
	if err != nil || u.Scheme != "https" || u.Hostname() == "" || u.User != nil || u.Path+u.RawQuery+u.Fragment != "" {
		return nil, &fabric.Error{Op: "API address", Code: fabric.Invalid,
			Err: errors.New("want https://HOST:PORT, without a user or a path")}
	}
	if bare && u.Port() == "" {
		u.Host = net.JoinHostPort(u.Hostname(), DefaultPort)
	}
	return u, nil
}

// transport sends requests to the first hub node that can be reached, with the token.
type transport struct {
	next    *http.Transport
	nodes   []*url.URL
	token   string
	current atomic.Int64 // index of the node that was last reached
}

func newTransport(cfg Config) (*transport, error) {
	if len(cfg.URLs) == 0 {
		return nil, &fabric.Error{Op: "API address", Code: fabric.Invalid, Err: errors.New("none is given")}
	}
	t := &transport{token: cfg.Token}
	for _, text := range cfg.URLs {
		u, err := ParseURL(text)
		if err != nil {
			return nil, err
		}
		t.nodes = append(t.nodes, u)
	}
	conf := &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: cfg.RootCAs}
	if cfg.Fingerprint != "" {
		pin, err := ParseFingerprint(cfg.Fingerprint)
		if err != nil {
			return nil, err
		}
		conf.InsecureSkipVerify = true // VerifyConnection takes its place
		conf.VerifyConnection = func(s tls.ConnectionState) error {
			if got := FingerprintOf(s.PeerCertificates); got != pin {
				return fmt.Errorf("its certificate has the fingerprint %s, and %s was expected", got, pin)
			}
			return nil
		}
	}
	t.next = newHTTPTransport(conf)
	return t, nil
}

func newHTTPTransport(conf *tls.Config) *http.Transport {
	return &http.Transport{
		Proxy: http.ProxyFromEnvironment, DialContext: (&net.Dialer{Timeout: connectTimeout}).DialContext,
		TLSClientConfig: conf, TLSHandshakeTimeout: connectTimeout, ForceAttemptHTTP2: true, IdleConnTimeout: time.Minute,
		HTTP2: &http.HTTP2Config{SendPingTimeout: 15 * time.Second}, // to notice a node that has vanished
	}
}

// RoundTrip implements http.RoundTripper.
func (t *transport) RoundTrip(r *http.Request) (*http.Response, error) {
	var errs []error
	first := int(t.current.Load())
	for try := range t.nodes {
		i := (first + try) % len(t.nodes)
		var sent atomic.Bool
		out := r.Clone(httptrace.WithClientTrace(r.Context(),
			&httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { sent.Store(true) }}))
		out.URL.Scheme, out.URL.Host, out.Host = "https", t.nodes[i].Host, ""
		if t.token != "" {
			out.Header.Set("Authorization", "Bearer "+t.token)
		}
		if r.Body != nil && r.Body != http.NoBody {
			out.Body = io.NopCloser(r.Body) // a failed attempt must leave it open for the next
		}
		resp, err := t.next.RoundTrip(out)
		switch {
		case err == nil:
			t.current.Store(int64(i))
			return resp, nil
		case r.Context().Err() != nil:
			return nil, err
		case sent.Load() && r.Method != http.MethodGet:
			return nil, &fabric.Error{Op: "request to " + t.nodes[i].String(), Code: fabric.Unknown, Err: err}
		}
		errs = append(errs, fmt.Errorf("%s: %w", t.nodes[i], err))
	}
	return nil, &fabric.Error{Op: "reach the hub", Code: fabric.Unavailable, Err: errors.Join(errs...)}
}

// ParseFingerprint returns a fingerprint in the form of FingerprintOf. It also accepts the form that openssl prints.
func ParseFingerprint(text string) (string, error) {
	digits := strings.ReplaceAll(strings.TrimPrefix(strings.ToLower(strings.TrimSpace(text)), "sha256:"), ":", "")
	if sum, err := hex.DecodeString(digits); err != nil || len(sum) != sha256.Size {
		return "", &fabric.Error{Op: "fingerprint", Code: fabric.Invalid, Err: errors.New("want sha256: and 64 hexadecimal digits")}
	}
	return "sha256:" + digits, nil
}

// FingerprintOf returns the fingerprint by which a server's chain is pinned. If a hub's own authority has signed the
// certificate for a hub node, it is that of the authority, which is the same at all nodes and outlives renewals.
// Otherwise it is that of the first certificate, because any other authority also signs for strangers.
func FingerprintOf(chain []*x509.Certificate) string {
	pinned := chain[0]
	if len(chain) == 2 && len(pinned.URIs) == 1 && pinned.URIs[0].Scheme == "spiffe" && strings.HasPrefix(pinned.URIs[0].Path, "/hub/") {
		authority, roots := *chain[1], x509.NewCertPool()
		authority.NotBefore = time.Time{} // it may have been made by a clock that was ahead
		roots.AddCert(&authority)
		if _, err := pinned.Verify(x509.VerifyOptions{Roots: roots}); err == nil {
			pinned = chain[1]
		}
	}
	sum := sha256.Sum256(pinned.Raw)
	return "sha256:" + hex.EncodeToString(sum[:])
}

// Probe returns the fingerprint of the server at an address, and whether the system's authorities vouch for it. It
// sends no credentials. The caller must have the fingerprint confirmed before trusting it.
func Probe(ctx context.Context, address string) (fingerprint string, trusted bool, err error) {
	u, err := ParseURL(address)
	if err != nil {
		return "", false, err
	}
	t := newHTTPTransport(&tls.Config{MinVersion: tls.VersionTLS12, InsecureSkipVerify: true})
	defer t.CloseIdleConnections()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, u.String()+Prefix+"/sign-in", nil)
	if err != nil {
		return "", false, err
	}
	resp, err := t.RoundTrip(req)
	if err != nil {
		return "", false, &fabric.Error{Op: "reach " + u.String(), Code: fabric.Unavailable, Err: err}
	}
	resp.Body.Close()
	chain, intermediates := resp.TLS.PeerCertificates, x509.NewCertPool()
	for _, c := range chain[1:] {
		intermediates.AddCert(c)
	}
	_, err = chain[0].Verify(x509.VerifyOptions{DNSName: u.Hostname(), Intermediates: intermediates})
	return FingerprintOf(chain), err == nil, nil
}
