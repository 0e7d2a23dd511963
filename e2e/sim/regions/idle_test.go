package regions

import (
	"context"
	"fmt"
	"iter"
	"maps"
	"regexp"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/internal/base/testenv"
	"github.com/spokefs/spokefs/storage"
)

// requestCounts counts requests by method and kind of key.
type requestCounts struct {
	mu     sync.Mutex
	byKind map[string]int // nil until the first take
}

var varying = regexp.MustCompile(`[\w.-]*\d{2}[\w.-]*|/\d+$`)

func (c *requestCounts) add(method, key string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byKind != nil {
		c.byKind[method+" "+varying.ReplaceAllString(key, "*")]++
	}
}

// take returns the counts, and starts again from zero.
func (c *requestCounts) take() map[string]int {
	c.mu.Lock()
	defer c.mu.Unlock()
	counts := c.byKind
	c.byKind = map[string]int{}
	return counts
}

type countedBucket struct {
	storage.Bucket
	counts *requestCounts
}

func (b countedBucket) Put(ctx context.Context, key string, body []byte) error {
	b.counts.add("PUT", key)
	return b.Bucket.Put(ctx, key, body)
}

func (b countedBucket) Get(ctx context.Context, key string, off int64, p []byte) error {
	b.counts.add("GET", key)
	return b.Bucket.Get(ctx, key, off, p)
}

func (b countedBucket) Size(ctx context.Context, key string) (int64, error) {
	b.counts.add("HEAD", key)
	return b.Bucket.Size(ctx, key)
}

func (b countedBucket) Delete(ctx context.Context, key string) error {
	b.counts.add("DELETE", key)
	return b.Bucket.Delete(ctx, key)
}

func (b countedBucket) List(ctx context.Context, prefix, after string) iter.Seq2[storage.Object, error] {
	b.counts.add("LIST", prefix)
	return b.Bucket.List(ctx, prefix, after)
}

// The count is of both buckets and both regions, without the hourly backups and bases.
func TestRequestsOfAnIdleHub(t *testing.T) {
	testenv.Long(t)
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(5 * time.Minute) }) // for the timers that are left
		w := &world{t: t}
		w.startHub(east, w.hubDisk(), true)
		for i := range 20 {
			w.must(w.admin.CreateNamespace(t.Context(), fmt.Sprint("team", 10+i)))
		}
		w.startStandby()
		t.Cleanup(synctest.Wait) // until the standby has closed its directory
		time.Sleep(time.Minute)
		const window = 2 * time.Minute
		w.requests.take()
		time.Sleep(window)
		counts := w.requests.take()
		total := 0
		for _, kind := range slices.Sorted(maps.Keys(counts)) {
			daily := counts[kind] * int(24*time.Hour/window)
			t.Logf("%7d %s", daily, kind)
			total += daily
		}
		t.Logf("%7d requests a day", total)
		if total > 1_350_000 {
			t.Error("an idle hub and its standby make more requests than they did")
		}
	})
}
