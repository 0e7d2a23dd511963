package objectstore

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/internal/retry"
	"github.com/spokefs/spokefs/internal/stall"
)

type namedClient struct{ Client }

func (namedClient) Name() string { return "test" }

// slowLink takes a byte of a request each second, and freezes after so many.
type slowLink int

func (l slowLink) RoundTrip(r *http.Request) (*http.Response, error) {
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
			err := try(t.Context(), namedClient{}, "put", "k", 1000, func(ctx context.Context) error {
				_, err := watchedTransport{link}.RoundTrip(httptest.NewRequestWithContext(ctx, "PUT", "/k", bytes.NewReader(make([]byte, 1000))))
				return err
			})
			if !errors.Is(err, want) {
				t.Errorf("a link that carries %d bytes: got %v, want %v", link, err, want)
			}
		}
	})
}
