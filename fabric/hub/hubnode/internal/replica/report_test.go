package replica

import (
	"context"
	"iter"
	"sync"
	"testing"
	"time"

	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/mem"
)

// versionedBucket counts the delete markers that listings step over.
type versionedBucket struct {
	mem.Bucket
	markers sync.Map
	passed  int
}

func (b *versionedBucket) Delete(ctx context.Context, key string) error {
	b.markers.Store(key, nil)
	return b.Bucket.Delete(ctx, key)
}

func (b *versionedBucket) List(ctx context.Context, prefix, after string) iter.Seq2[storage.Object, error] {
	for key := range b.markers.Range {
		if key.(string) > after {
			b.passed++
		}
	}
	return b.Bucket.List(ctx, prefix, after)
}

func TestListingsPassFewDeletedReports(t *testing.T) {
	b := &versionedBucket{}
	r, at := Replica{Plain: b}, noon
	for range 3 { // restarts
		var w Reporter
		for range 200 {
			b.passed = 0
			at = at.Add(5 * time.Second)
			must(t, w.Write(t.Context(), r, Report{At: at}))
			if got, err := r.ReadReport(t.Context(), at); err != nil || !got.At.Equal(at) || b.passed > 24 {
				t.Fatalf("the report of %v is read as %v, past %d markers: %v", at, got.At, b.passed, err)
			}
		}
	}
	for _, near := range []time.Time{{}, noon, at.Add(2 * time.Hour), at.AddDate(1, 0, 0)} {
		if got, err := r.ReadReport(t.Context(), near); err != nil || !got.At.Equal(at) {
			t.Errorf("near %v, the newest report is of %v: %v", near, got.At, err)
		}
	}
	if keys, err := keysOf(t.Context(), b, ""); len(keys) != 2 {
		t.Errorf("%d reports are left: %v", len(keys), err)
	}
}
