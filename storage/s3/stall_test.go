package s3

import (
	"context"
	"crypto/tls"
	"encoding/pem"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spokefs/spokefs/internal/throttle"
)

// The first request of each case never ends, and the timeout of an attempt is out of reach.
func TestAStalledRequestIsRepeated(t *testing.T) {
	const content = "0123456789"
	for _, stall := range []string{"get", "body of a get", "put"} {
		t.Run(stall, func(t *testing.T) {
			t.Parallel()
			var requests atomic.Int32
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				io.Copy(io.Discard, r.Body)
				w.Header().Set("Content-Length", "10")
				if requests.Add(1) > 1 {
					io.WriteString(w, content)
					return
				}
				if stall == "body of a get" {
					io.WriteString(w, content[:5])
					w.(http.Flusher).Flush()
				}
				<-r.Context().Done()
			}))
			defer server.Close()
			b, err := New(t.Context(), Config{Endpoint: server.URL, Bucket: "b", Region: "us-east-1", AccessKey: "a", Secret: "s", Timeout: time.Hour})
			if err != nil {
				t.Fatal(err)
			}
			got := []byte(content)
			if stall == "put" {
				err = b.Put(t.Context(), "k", got)
			} else {
				clear(got)
				err = b.Get(t.Context(), "k", 0, got)
			}
			if err != nil || string(got) != content || requests.Load() < 2 {
				t.Errorf("%q after %d requests: %v", got, requests.Load(), err)
			}
		})
	}
}

func TestAnswerTime(t *testing.T) {
	for _, c := range []struct {
		attempt int
		size    int64
		want    time.Duration
	}{{1, 0, 2 * time.Second}, {2, 0, 6 * time.Second}, {3, 0, 18 * time.Second}, {4, 0, 0}, {1, 16 << 20, 12 * time.Second}} {
		if got := answerTime(c.attempt, 4, c.size); got != c.want {
			t.Errorf("attempt %d with %d bytes: %v, want %v", c.attempt, c.size, got, c.want)
		}
	}
}

// Over HTTP/2, giving up a stalled request would leave its connection in use.
func TestOnlyHTTP1IsSpoken(t *testing.T) {
	var protocol atomic.Value
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { protocol.Store(r.Proto) }))
	server.EnableHTTP2 = true
	server.TLS = &tls.Config{NextProtos: []string{"h2", "http/1.1"}}
	server.StartTLS()
	defer server.Close()
	bundle := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(bundle, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("AWS_CA_BUNDLE", bundle)
	b, err := New(t.Context(), Config{Endpoint: server.URL, Bucket: "b", Region: "us-east-1", AccessKey: "a", Secret: "s"})
	if err != nil {
		t.Fatal(err)
	}
	if err := b.Delete(t.Context(), "k"); err != nil || protocol.Load() != "HTTP/1.1" {
		t.Errorf("the request used %v: %v", protocol.Load(), err)
	}
}

func TestSlowDownReachesTheGateThoughTheRetrySucceeds(t *testing.T) {
	var requests atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if requests.Add(1) == 2 {
			http.Error(w, "<Error><Code>SlowDown</Code></Error>", http.StatusServiceUnavailable)
		}
	}))
	defer server.Close()
	b, err := New(t.Context(), Config{Endpoint: server.URL, Bucket: "b", Region: "us-east-1", AccessKey: "a", Secret: "s"})
	if err != nil {
		t.Fatal(err)
	}
	var gate throttle.Gate
	for _, want := range []bool{false, true} {
		err := gate.Do(t.Context(), 0, func(ctx context.Context) error { return b.Delete(ctx, "k") })
		if err != nil || gate.Limited() != want {
			t.Errorf("after %d requests, the gate is limited: %t: %v", requests.Load(), gate.Limited(), err)
		}
	}
}
