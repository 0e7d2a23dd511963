package s3

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/spokefs/spokefs/storage"
)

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
