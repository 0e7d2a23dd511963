package bench

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/e2e/local"
)

// objectStore is a MinIO on the loopback interface, with a bucket for each system that is measured.
type objectStore struct {
	*harness.MinIO
	hubBucket string // the keys of [hub.bucket] for it

	relay *httptest.Server // at Endpoint; nil if that is MinIO's own
	front local.CloudFront

	restoreTrust func() // undoes trustTestCertificate; nil without TLS
}

// startMinIO starts a server that keeps its data below dir. A relay makes it as slow as S3, unless the run asks for a plain store.
func (b *bench) startMinIO(ctx context.Context, program, dir string) (_ *objectStore, err error) {
	dir = filepath.Join(dir, "minio")
	if err := os.Mkdir(dir, 0o700); err != nil {
		return nil, err
	}
	s := &objectStore{}
	defer func() {
		if err != nil {
			s.stop()
		}
	}()
	if b.cfg.tls {
		s.restoreTrust = rememberEnv("SSL_CERT_FILE", "AWS_CA_BUNDLE")
		certs := "certs"
		if !b.cfg.plainStore {
			certs = "relay-certs" // TLS ends at the relay
		}
		if err := trustTestCertificate(filepath.Join(dir, certs)); err != nil {
			return nil, err
		}
	}
	server, err := harness.NewMinIO(program, dir, peerCred, peerCred)
	if err != nil {
		return nil, err
	}
	secret := filepath.Join(dir, "secret")
	if err := os.WriteFile(secret, []byte(server.Access+"\n"+server.Secret+"\n"), 0o600); err != nil {
		return nil, err
	}
	if err := server.Start(ctx); err != nil {
		return nil, err
	}
	s.MinIO = server
	for _, bucket := range []string{"packs", "plain", "juicefs"} {
		if _, err := s.Client().CreateBucket(ctx, &s3.CreateBucketInput{Bucket: &bucket}); err != nil {
			return nil, s.Explain(err)
		}
	}
	if !b.cfg.plainStore {
		s.startRelay(b.cfg.tls)
	}
	s.hubBucket = fmt.Sprintf("kind = \"s3\"\nendpoint = %q\nbucket = \"packs\"\ncredentials = %q", s.Endpoint, secret)
	return s, nil
}

// startRelay puts a relay with S3's latency and rates in front of the server.
func (s *objectStore) startRelay(withTLS bool) {
	server := s.addr()
	proxy := &httputil.ReverseProxy{
		Rewrite:    func(r *httputil.ProxyRequest) { r.Out.URL.Scheme, r.Out.URL.Host = "http", server }, // the signed Host stays
		Transport:  &http.Transport{MaxIdleConnsPerHost: 1024, DisableCompression: true},
		BufferPool: &relayBuffers{},
		ErrorLog:   log.New(io.Discard, "", 0), // clients cancel requests, and report those that fail
	}
	s.front.Set(local.S3)
	s.relay = httptest.NewUnstartedServer(s.front.Before(proxy))
	if withTLS {
		s.relay.StartTLS()
	} else {
		s.relay.Start()
	}
	s.Endpoint = s.relay.URL
}

// relayBuffers implements httputil.BufferPool. With its default of 32 KiB, the relay would take much of the CPU.
type relayBuffers struct{ pool sync.Pool }

const relayBuffer = 256 << 10

func (b *relayBuffers) Get() []byte {
	if buf, ok := b.pool.Get().(*[relayBuffer]byte); ok {
		return buf[:]
	}
	return make([]byte, relayBuffer)
}

func (b *relayBuffers) Put(buf []byte) { b.pool.Put((*[relayBuffer]byte)(buf)) }

// stop ends the server and its relay.
func (s *objectStore) stop() {
	if s.MinIO != nil {
		s.Kill()
	}
	if s.relay != nil {
		s.relay.CloseClientConnections()
		s.relay.Close()
	}
	if s.restoreTrust != nil {
		s.restoreTrust()
	}
}

// rememberEnv returns a function that gives variables their present values back. An unset one becomes empty.
func rememberEnv(names ...string) (restore func()) {
	values := map[string]string{}
	for _, name := range names {
		values[name] = os.Getenv(name)
	}
	return func() {
		for name, value := range values {
			_ = os.Setenv(name, value) // it refuses only an invalid name
		}
	}
}

func (s *objectStore) addr() string {
	_, addr, _ := strings.Cut(s.Endpoint, "://")
	return addr
}

// trustTestCertificate gives MinIO the standard library's test certificate. This process and its children then trust no other.
func trustTestCertificate(dir string) error {
	server := httptest.NewTLSServer(nil)
	defer server.Close()
	pair, cert := server.TLS.Certificates[0], filepath.Join(dir, "public.crt")
	key, err := x509.MarshalPKCS8PrivateKey(pair.PrivateKey)
	return errors.Join(err, os.MkdirAll(dir, 0o700),
		os.WriteFile(cert, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: pair.Certificate[0]}), 0o600),
		os.WriteFile(filepath.Join(dir, "private.key"), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}), 0o600),
		os.Setenv("SSL_CERT_FILE", cert), os.Unsetenv("AWS_CA_BUNDLE"))
}
