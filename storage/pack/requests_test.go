package pack

import (
	"bytes"
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/internal/hedge"
	"github.com/spokefs/spokefs/internal/throttle"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/mem"
)

// stallingBucket takes 100 ms for a request, but a minute for the next so many.
type stallingBucket struct {
	mem.Bucket
	stalls, requests atomic.Int64
	throttles        bool
}

func (b *stallingBucket) wait(ctx context.Context) error {
	b.requests.Add(1)
	if b.throttles {
		throttle.Refused(ctx)
	}
	took := 100 * time.Millisecond
	if b.stalls.Add(-1) >= 0 {
		took = time.Minute
	}
	select {
	case <-time.After(took):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (b *stallingBucket) Put(ctx context.Context, key string, body []byte) error {
	if err := b.wait(ctx); err != nil {
		return err
	}
	return b.Bucket.Put(ctx, key, body)
}

func (b *stallingBucket) Get(ctx context.Context, key string, off int64, p []byte) error {
	defer func() {
		if ctx.Err() != nil {
			clear(p)
		}
	}()
	if err := b.wait(ctx); err != nil {
		return err
	}
	return b.Bucket.Get(ctx, key, off, p)
}

func TestASlowRequestIsHedged(t *testing.T) {
	for _, c := range []struct {
		name      string
		stalls    int64
		throttles bool
		took      time.Duration
		requests  int64
	}{
		{"one is slow", 1, false, 300 * time.Millisecond, 2},
		{"the hedge is slow too", 2, false, time.Minute, 2},
		{"the store throttles", 1, true, time.Minute, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			b, ctx, want := &stallingBucket{throttles: c.throttles}, t.Context(), []byte("a pack")
			s := New(Config{}, Deps{Bucket: b})
			put := func(key string) error { return s.putObject(ctx, key, want) }
			get := func(key string) error {
				got := make([]byte, len(want))
				if err := s.getObject(ctx, storage.Demand, key, 0, got); err != nil || !bytes.Equal(got, want) {
					return fmt.Errorf("got %q: %v", got, err)
				}
				return nil
			}
			for _, request := range []func(string) error{put, get} {
				for i := range hedge.Cost {
					if err := request(fmt.Sprint(i)); err != nil {
						t.Fatal(err)
					}
				}
				b.stalls.Store(c.stalls)
				b.requests.Store(0)
				began := time.Now()
				if err := request("slow"); err != nil || time.Since(began) != c.took || b.requests.Load() != c.requests {
					t.Errorf("%s: %d requests took %v: %v", c.name, b.requests.Load(), time.Since(began), err)
				}
			}
		})
	}
}

// exclusiveBucket throttles a write while another is in progress.
type exclusiveBucket struct {
	stallingBucket
	writing atomic.Int64
}

func (b *exclusiveBucket) Put(ctx context.Context, key string, body []byte) error {
	defer b.writing.Add(-1)
	if b.writing.Add(1) > 1 {
		time.Sleep(time.Minute - 5*time.Second)
		throttle.Refused(ctx)
		return storage.ErrUnavailable
	}
	return b.stallingBucket.Put(ctx, key, body)
}

func TestARefusedHedgeSlowsNoOtherWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &exclusiveBucket{}
		s := New(Config{}, Deps{Bucket: b})
		for i := range hedge.Cost + 1 {
			if i == hedge.Cost {
				b.stalls.Store(1)
			}
			if err := s.putObject(t.Context(), fmt.Sprint(i), []byte("a pack")); err != nil {
				t.Fatal(err)
			}
		}
		if s.putGate.Limited() {
			t.Error("the hub has cut its writes")
		}
	})
}
