package objectstore

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/internal/throttle"
)

// crowded takes six writes at a time. It refuses the others once it has received them.
type crowded struct {
	Client
	status            int
	writing, received atomic.Int64
}

func (*crowded) Name() string { return "test://bucket" }

func (s *crowded) Create(context.Context, string, []byte) error {
	s.received.Add(1)
	time.Sleep(20 * time.Millisecond)
	defer s.writing.Add(-1)
	if s.writing.Add(1) > 6 {
		return &Refusal{Status: s.status}
	}
	time.Sleep(200 * time.Millisecond)
	return nil
}

func TestWritersBackOffWhileTheStoreThrottles(t *testing.T) {
	for _, status := range []int{http.StatusTooManyRequests, http.StatusServiceUnavailable} {
		synctest.Test(t, func(t *testing.T) {
			const writers, each = 32, 20
			store := &crowded{status: status}
			bucket := NewBucket(store, "")
			var gate throttle.Gate
			var all sync.WaitGroup
			for w := range writers {
				all.Go(func() {
					for i := range each {
						put := func(ctx context.Context) error { return bucket.Put(ctx, fmt.Sprint(w, "-", i), nil) }
						for gate.Do(t.Context(), 0, put) != nil {
						}
					}
				})
			}
			all.Wait()
			if sent := float64(store.received.Load()) / (writers * each); sent > 1.5 {
				t.Errorf("with status %d, each object was sent %.1f times", status, sent)
			}
		})
	}
}
