package local

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestACloudFrontHasLatencyRatesATailAndALimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const ms = time.Millisecond
		var front CloudFront
		front.Set(Cloud{Latency: 10 * ms, Get: Limits{100e6, 3}, Put: Limits{BytesPerSecond: 50e6}, SlowEvery: 4})
		megabyte := make([]byte, 1e6)
		store := front.Before(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			io.Copy(io.Discard, r.Body)
			w.Write(megabyte)
		}))
		var times []time.Duration
		var codes []int
		for _, method := range []string{"GET", "GET", "GET", "GET", "PUT"} {
			reply, began := httptest.NewRecorder(), time.Now()
			store.ServeHTTP(reply, httptest.NewRequest(method, "/b/k", bytes.NewReader(megabyte)))
			times, codes = append(times, time.Since(began).Round(ms)), append(codes, reply.Code)
		}
		wantTimes, wantCodes := []time.Duration{20 * ms, 200 * ms, 20 * ms, 10 * ms, 30 * ms}, []int{200, 200, 200, 503, 200}
		if !slices.Equal(times, wantTimes) || !slices.Equal(codes, wantCodes) {
			t.Errorf("times %v and codes %v, want %v and %v", times, codes, wantTimes, wantCodes)
		}
	})
}
