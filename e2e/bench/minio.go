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
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/e2e/local"
)

// objectStore is a MinIO on the loopback interface, with a bucket for each system that is measured.
type objectStore struct {
	harness.MinIO // only the address and keys are used
	server        *process
	hubBucket     string // the keys of [hub.bucket] for it

	relay *httptest.Server // at Endpoint; nil if that is MinIO's own
	front local.CloudFront
}

// startMinIO starts a server that keeps its data in dir. A relay makes it as slow as S3, unless the run asks for a plain store.
func (b *bench) startMinIO(ctx context.Context, program, dir string) (*objectStore, error) {
	addr, err := harness.FreeAddr()
	if err != nil {
		return nil, err
	}
	secret := filepath.Join(dir, "secret")
	if err := os.WriteFile(secret, []byte(peerCred+"\n"+peerCred+"\n"), 0o600); err != nil {
		return nil, err
	}
	scheme, certs := "http://", filepath.Join(dir, "certs")
	if b.cfg.tls {
		if err := trustTestCertificate(certs); err != nil {
			return nil, err
		}
	}
	if b.cfg.tls && b.cfg.plainStore {
		scheme = "https://"
	} else {
		certs = filepath.Join(dir, "no-certs") // TLS ends at the relay
	}
	s := &objectStore{MinIO: harness.MinIO{Endpoint: scheme + addr, Access: peerCred, Secret: peerCred}}
	env := []string{"MINIO_ROOT_USER=" + peerCred, "MINIO_ROOT_PASSWORD=" + peerCred, "MINIO_BROWSER=off", "MINIO_UPDATE=off"}
	s.server, err = b.start("minio", nil, env, program, "server", "--quiet", "--address", addr,
		"--console-address", "127.0.0.1:0", "--certs-dir", certs, filepath.Join(dir, "minio"))
	if err != nil {
		return nil, err
	}
	deadline := time.Now().Add(time.Minute) // it listens before it can serve
	for buckets := []string{"packs", "plain", "juicefs"}; len(buckets) > 0; {
		if _, err := s.Client().CreateBucket(ctx, &s3.CreateBucketInput{Bucket: &buckets[0]}); err == nil {
			buckets = buckets[1:]
		} else if ctx.Err() != nil || time.Now().After(deadline) {
			return nil, errors.Join(s.server.Explain(err), s.server.kill())
		}
		time.Sleep(100 * time.Millisecond)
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
func (s *objectStore) stop() error {
	err := s.server.kill()
	if s.relay != nil {
		s.relay.CloseClientConnections()
		s.relay.Close()
	}
	return err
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
