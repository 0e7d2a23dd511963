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

func TestASlowDirectReadIsTheBucketsOnlyNearTheHub(t *testing.T) {
	const ms = time.Millisecond
	for name, c := range map[string]struct {
		took, rtt time.Duration
		cpuFull   bool
		want      time.Duration
	}{
		"near":                    {took: 500 * ms, rtt: 2 * ms, want: 498 * ms},
		"near, with a full CPU":   {took: 500 * ms, rtt: 2 * ms, cpuFull: true, want: 98 * ms},
		"quick, with a full CPU":  {took: 40 * ms, rtt: 2 * ms, cpuFull: true, want: 38 * ms},
		"far, where links queue":  {took: 500 * ms, rtt: 60 * ms},
		"quicker than a hub call": {took: ms, rtt: 2 * ms},
	} {
		if got := bucketTimeOf(c.took, c.rtt, c.cpuFull); got != c.want {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}
