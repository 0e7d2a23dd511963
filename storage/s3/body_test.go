package s3

import (
	"errors"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/spokefs/spokefs/storage"
)

func TestABodyCannotBeReadAfterItsEnd(t *testing.T) {
	b, p := newRequestBody([]byte("abcd")), make([]byte, 2)
	if _, err := io.ReadFull(b, p); err != nil || string(p) != "ab" {
		t.Fatalf("%q, %v", p, err)
	}
	b.end()
	if n, err := b.Read(p); n != 0 || !errors.Is(err, fs.ErrClosed) {
		t.Errorf("%d bytes, %v", n, err)
	}
}

// The race detector would see the HTTP client go on sending a body that the store has refused.
func TestABodyMayBeChangedAfterAnEarlyAnswer(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusForbidden) }))
	defer server.Close()
	b, err := New(t.Context(), Config{Endpoint: server.URL, Bucket: "b", AccessKey: "a", Secret: "s", Attempts: 1})
	if err != nil {
		t.Fatal(err)
	}
	body := make([]byte, 4<<20)
	if err := b.Put(t.Context(), "k", body); err == nil || !storage.ReleasesBodies(b) {
		t.Fatalf("the PUT returned %v", err)
	}
	for i := 0; i < len(body); i += 4096 {
		body[i]++
	}
}
