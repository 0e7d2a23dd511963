package hubnode

import (
	"context"
	"fmt"
	"iter"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/storage"
)

// silentBucket answers no PUT and no LIST.
type silentBucket struct{ storage.Bucket }

func (silentBucket) Put(ctx context.Context, _ string, _ []byte) error {
	<-ctx.Done()
	return ctx.Err()
}

func (b silentBucket) List(ctx context.Context, _, _ string) iter.Seq2[storage.Object, error] {
	return func(yield func(storage.Object, error) bool) { yield(storage.Object{}, b.Put(ctx, "", nil)) }
}

func TestABucketStaysStalledWhenCallersGiveUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newCountingBucket(silentBucket{}, nil, slog.New(slog.DiscardHandler))
		impatient, cancel := context.WithTimeout(t.Context(), 55*time.Second)
		defer cancel()
		for _, ctx := range []context.Context{t.Context(), impatient} {
			go b.Put(ctx, "key", nil)
			go func() {
				for range b.List(ctx, "", "") {
				}
			}()
		}
		time.Sleep(time.Minute)
		const want = "[{the bucket to answer a LIST 1 1m0s 1m0s} {the bucket to answer a PUT 1 1m0s 1m0s}]"
		if got := fmt.Sprint(b.waits.List()); got != want {
			t.Errorf("the waits are %s, want %s", got, want)
		}
	})
}
