package s3_test

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/s3"
)

func TestSourceThatIgnoresConditionAndRange(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("ETag", `"now"`)
		io.WriteString(w, "0123456789")
	}))
	defer server.Close()
	b, err := s3.New(t.Context(), s3.Config{Endpoint: server.URL, Bucket: "data", AccessKey: "a", Secret: "s"})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		etag   string
		off, n int64
		want   error
	}{{"now", 0, 10, nil}, {"then", 0, 10, storage.ErrChanged}, {"now", 5, 5, storage.ErrCorrupt}, {"now", 0, 11, storage.ErrUnavailable}} {
		if err := b.Source().Get(t.Context(), "key", c.etag, c.off, make([]byte, c.n)); !errors.Is(err, c.want) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
