package s3

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/internal/testenv"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/storagetest"
)

func TestBucketOnMinIO(t *testing.T) {
	testenv.Long(t)
	m := harness.OpenMinIO(t)
	cfg := Config{Endpoint: m.Endpoint, AccessKey: m.Access, Secret: m.Secret}
	n := 0
	storagetest.Bucket(t, func(t *testing.T) storage.Bucket {
		n++
		cfg := cfg
		cfg.Bucket, cfg.Prefix = fmt.Sprint("bucket-", n), "some/prefix"
		b, err := New(t.Context(), cfg)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := b.client.CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: &cfg.Bucket}); err != nil {
			t.Fatal(err)
		}
		return b
	})
}

func TestMistakesOfAFirstSetUpGetOneLine(t *testing.T) {
	for _, name := range []string{"AWS_ACCESS_KEY_ID", "AWS_PROFILE", "AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_CONTAINER_CREDENTIALS_FULL_URI"} {
		t.Setenv(name, "")
	}
	t.Setenv("AWS_CONFIG_FILE", os.DevNull)
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", os.DevNull)
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	srv := httptest.NewServer(coded(404, "NoSuchBucket"))
	defer srv.Close()
	for key, want := range map[string]string{"k": "the bucket does not exist", "": "no credentials found: name a file"} {
		b, err := New(t.Context(), Config{Endpoint: srv.URL, Bucket: "b", AccessKey: key, Secret: key, Attempts: 1})
		if err == nil {
			err = b.Put(t.Context(), "key", []byte("x"))
		}
		if !errors.Is(err, storage.ErrUnavailable) || !strings.Contains(err.Error(), want) || len(err.Error()) > 160 {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

// A server that answers badly gives an error that says where, and what kind it is.
func TestBadAnswers(t *testing.T) {
	for name, c := range map[string]struct {
		answer http.HandlerFunc
		want   error
	}{
		"503":     {func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) }, storage.ErrUnavailable},
		"denied":  {func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusForbidden) }, storage.ErrDenied},
		"missing": {func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNotFound) }, storage.ErrNotExist},
		"truncated": {func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Length", "100")
			w.Write([]byte("short"))
		}, storage.ErrUnavailable},
		"expired":   {coded(400, "ExpiredToken"), storage.ErrUnavailable},
		"quota":     {coded(400, "XMinioAdminBucketQuotaExceeded"), storage.ErrNoSpace},
		"no bucket": {coded(404, "NoSuchBucket"), storage.ErrUnavailable},
		"too short": {func(w http.ResponseWriter, _ *http.Request) { w.Write([]byte("short")) }, storage.ErrCorrupt},
	} {
		t.Run(name, func(t *testing.T) {
			var calls atomic.Int64
			srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				calls.Add(1)
				c.answer(w, r)
			}))
			defer srv.Close()
			b, err := New(context.Background(), Config{Endpoint: srv.URL, Bucket: "b", AccessKey: "k", Secret: "s", Attempts: 2})
			if err != nil {
				t.Fatal(err)
			}
			if err := b.Get(t.Context(), "key", 0, make([]byte, 100)); !errors.Is(err, c.want) || !strings.Contains(err.Error(), "b/key") {
				t.Errorf("%v, want %v", err, c.want)
			}
			if calls.Load() > 2 {
				t.Errorf("%d requests, 2 are the most", calls.Load())
			}
		})
	}
}

func coded(status int, code string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		fmt.Fprintf(w, "<Error><Code>%s</Code></Error>", code)
	}
}

// A PUT has its checksum, its condition, the SSE settings, and the credentials that the file has now.
func TestPutHeaders(t *testing.T) {
	var last atomic.Pointer[http.Header]
	srv := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { last.Store(new(r.Header.Clone())) }))
	defer srv.Close()
	file := filepath.Join(t.TempDir(), "credentials")
	b, err := New(t.Context(), Config{Endpoint: srv.URL, Bucket: "b", CredentialsFile: file, SSE: "aws:kms", SSEKey: "id"})
	if err != nil {
		t.Fatal(err)
	}
	for _, token := range []string{"first", "renewed"} {
		if err := errors.Join(os.WriteFile(file, []byte("k\ns\n"+token), 0o600), b.Put(t.Context(), "key", []byte("a"))); err != nil {
			t.Fatal(err)
		}
		for name, want := range map[string]string{"Content-Md5": "DMF1ucDxtqgxw5niaXcmYQ==", "If-None-Match": "*", "X-Amz-Security-Token": token,
			"X-Amz-Server-Side-Encryption": "aws:kms", "X-Amz-Server-Side-Encryption-Aws-Kms-Key-Id": "id"} {
			if got := last.Load().Get(name); got != want {
				t.Errorf("%s: %q, want %q", name, got, want)
			}
		}
	}
}
