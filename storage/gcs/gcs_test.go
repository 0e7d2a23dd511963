package gcs

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/objectstore"
	"github.com/spokefs/spokefs/storage/storagetest"
)

func serve(t *testing.T, cfg Config, handler http.HandlerFunc) *objectstore.Bucket {
	server := httptest.NewTLSServer(handler)
	t.Cleanup(server.Close)
	cfg.Bucket, cfg.Endpoint = "packs", server.URL
	c := New(cfg)
	c.web = server.Client()
	return objectstore.NewBucket(c, "")
}

// The machine's service account is used, and a token that the store rejects is replaced. The metadata server is ours.
func TestAmbientCredentials(t *testing.T) {
	var issued atomic.Int32
	metadata := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/computeMetadata/v1/instance/service-accounts/default/token" {
			fmt.Fprintf(w, `{"access_token":"token-%d","expires_in":3600,"token_type":"Bearer"}`, issued.Add(1))
		}
	}))
	defer metadata.Close()
	t.Setenv("GCE_METADATA_HOST", metadata.Listener.Addr().String())
	t.Setenv("GOOGLE_APPLICATION_CREDENTIALS", "")
	t.Setenv("HOME", t.TempDir())
	b := serve(t, Config{}, func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Bearer token-2" {
			w.WriteHeader(http.StatusUnauthorized)
		}
		fmt.Fprint(w, `{"size":"7"}`)
	})
	for range 2 {
		if size, err := b.Size(t.Context(), "k"); size != 7 || err != nil || issued.Load() != 2 {
			t.Fatalf("size %d, %v, with %d tokens", size, err, issued.Load())
		}
	}
}

func TestAMissingBucketIsNotAMissingObject(t *testing.T) {
	for body, want := range map[string]error{
		`{"error":{"code":404,"message":"The specified bucket does not exist."}}`: storage.ErrUnavailable,
		"No such object: packs/k": storage.ErrNotExist,
	} {
		b := serve(t, Config{Anonymous: true}, func(w http.ResponseWriter, _ *http.Request) { http.Error(w, body, http.StatusNotFound) })
		if err := b.Get(t.Context(), "k", 0, make([]byte, 1)); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", body, err, want)
		}
	}
}

func TestOnlyAWholeListingIsBelieved(t *testing.T) {
	storagetest.Listings(t, storagetest.Replies{
		ContentType: "application/json",
		Whole: map[string]string{
			`{"kind":"storage#objects"}`: "", `{"items":[]}`: "", `{"kind":"storage#objects","items":[{"name":"a"},{"name":"b"}]}`: "a b",
		},
		Cut: []string{`{"kind":"storage#objects","nextPageToken":"same"}`, `{"kind":"storage#bucket"}`},
	}, func(url string) (storage.Bucket, storage.Source) {
		c := New(Config{Bucket: "data", Endpoint: url, Anonymous: true})
		return objectstore.NewBucket(c, ""), objectstore.NewSource(c)
	})
}

// Google sends only the fields that a request names, so an empty listing would be "{}".
func TestAListingAsksForItsKind(t *testing.T) {
	b := serve(t, Config{Anonymous: true}, func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.FormValue("fields"), "kind,") {
			fmt.Fprint(w, `{"kind":"storage#objects"}`)
		}
	})
	for o, err := range b.List(t.Context(), "", "") {
		t.Error(o, err)
	}
}
