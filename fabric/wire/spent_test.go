package wire

import (
	"context"
	"iter"
	"testing"
	"time"

	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/transfer"
	"github.com/spokefs/spokefs/storage/transfer/bottleneck"
)

// bucketBound is a store that says that it has waited for its bucket.
type bucketBound struct{ transfer.Blobs }

func (b bucketBound) Fetch(ctx context.Context, how transfer.Request, refs []storage.Ref) iter.Seq2[storage.Blob, error] {
	how.Spent.Add(bottleneck.Bucket, time.Hour)
	return b.Blobs.Fetch(ctx, how, refs)
}

func TestAFetchLearnsWhatTheHubWaitedFor(t *testing.T) {
	for full, want := range map[bool]bottleneck.Part{false: bottleneck.Link, true: bottleneck.Hub} {
		w := newWorld(t, Config{CPUFull: func() bool { return full }})
		c := w.connect(t)
		refs := noise(t, w, c, 4, 100_000)
		w.hub.session.blobs = bucketBound{w.hub.session.blobs}
		f := bottleneck.Begin(nil)
		if err := drain(c.Blobs().Fetch(t.Context(), transfer.Request{Class: storage.Demand, Spent: f}, refs)); err != nil {
			t.Fatal(err)
		}
		times := f.Split(time.Hour)
		if limit, _ := times.Limit(); limit != want || times[bottleneck.Bucket] == 0 {
			t.Errorf("with full = %t: %v", full, times.Map())
		}
	}
}
