package s3

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/internal/retry"
	"github.com/spokefs/spokefs/internal/stall"
)

// slowLink takes a byte of a request each second, and freezes after so many.
type slowLink int

func (l slowLink) Do(r *http.Request) (*http.Response, error) {
	httptrace.ContextClientTrace(r.Context()).GotConn(httptrace.GotConnInfo{})
	for i := 0; i < int(l) && retry.Sleep(r.Context(), time.Second); i++ {
		if _, err := r.Body.Read(make([]byte, 1)); err == io.EOF {
			return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody}, nil
		}
	}
	<-r.Context().Done()
	return nil, r.Context().Err()
}

func TestOnlyAnUploadWithoutProgressIsGivenUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for link, want := range map[slowLink]error{2000: nil, 500: stall.Err} {
			r := httptest.NewRequestWithContext(t.Context(), "PUT", "/k", bytes.NewReader(make([]byte, 1000)))
			r.Header.Set("Amz-Sdk-Request", "attempt=1; max=4")
			_, err := newStallGuard(link, time.Minute).Do(r)
			if !errors.Is(err, want) {
				t.Errorf("a link that carries %d bytes: got %v, want %v", link, err, want)
			}
		}
	})
}

func TestTheClientHasNoTimeoutOfItsOwn(t *testing.T) {
	b, err := New(t.Context(), Config{Endpoint: "http://127.0.0.1:1", Bucket: "b", Region: "us-east-1", AccessKey: "a", Secret: "s"})
	if err != nil {
		t.Fatal(err)
	}
	client := b.client.Options().HTTPClient.(stallGuard).client.(interface{ GetTimeout() time.Duration })
	if got := client.GetTimeout(); got != 0 {
		t.Errorf("every request ends after %v", got)
	}
}
