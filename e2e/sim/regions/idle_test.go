package regions

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"regexp"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/fabric/fsutil"
	"github.com/spokefs/spokefs/fabric/hub/hubnode"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/internal/testenv"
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

// withIdleHub runs a test with a hub whose namespaces have not changed for some minutes, and whose spoke renews its lease.
func withIdleHub(t *testing.T, namespaces int, test func(w *world, s *site, promote func(planned bool))) {
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(5 * time.Minute) }) // for the timers that are left
		w := &world{t: t}
		w.startHub(east, w.hubDisk(), true)
		w.must(w.admin.CreateNamespace(t.Context(), "main"))
		w.must(w.admin.SetPortal(t.Context(), system.Portal{Name: "main", Namespace: "main", Path: "/"}))
		for i := range namespaces - 1 {
			w.must(w.admin.CreateNamespace(t.Context(), fmt.Sprint("team", 10+i)))
		}
		s := w.joinSite(2)
		s.start()
		promote := w.startStandby()
		t.Cleanup(synctest.Wait) // until the standby has closed its directory
		time.Sleep(6 * time.Minute)
		test(w, s, promote)
	})
}

// requestsIn returns the requests of some time to both buckets, from both regions.
func (w *world) requestsIn(window time.Duration) map[string]int {
	w.requests.take()
	time.Sleep(window)
	return w.requests.take()
}

func TestRequestsOfAnIdleHub(t *testing.T) {
	testenv.Long(t)
	withIdleHub(t, 20, func(w *world, _ *site, _ func(bool)) {
		counts := w.requestsIn(time.Hour) // which has one base of each group
		total := 0
		for _, kind := range slices.Sorted(maps.Keys(counts)) {
			w.t.Logf("%7d %s", 24*counts[kind], kind)
			total += 24 * counts[kind]
		}
		w.t.Logf("%7d requests a day", total)
		if total > 140_000 {
			w.t.Error("an idle hub and its standby make too many requests")
		}
	})
}

func TestAnIdleStandbyIsPromotedWithTheLastChange(t *testing.T) {
	testenv.Long(t)
	for _, planned := range []bool{false, true} {
		withIdleHub(t, 2, func(w *world, s *site, promote func(bool)) {
			ctx := w.t.Context()
			machine, _ := w.machine(west, nil)
			began := time.Now()
			plan, err := hubnode.PlanPromotion(ctx, w.hubConfig(west, false), machine)
			w.must(err)
			if err := plan.CheckHandover(); err != nil || time.Since(began) > 7*time.Second {
				w.t.Errorf("after %v: %v", time.Since(began), err)
			}
			time.Sleep(3 * time.Minute) // the standby is idle again
			w.must(fsutil.MkdirAll(ctx, s.mount("main"), "last"))
			if planned {
				old := w.hub
				go func() {
					<-old.Failed()
					old.HandOver(ctx)
				}()
			} else {
				time.Sleep(copyLag)
				w.killHub()
			}
			promote(planned)
			s = w.joinSite(3)
			s.start()
			_, err = fsutil.Lookup(ctx, s.mount("main"), "last")
			w.must(err)
		})
	}
}

func TestAnIdleHubRefillsAnEmptiedBucket(t *testing.T) {
	testenv.Long(t)
	withIdleHub(t, 2, func(w *world, _ *site, _ func(bool)) {
		ctx, far := w.t.Context(), &w.buckets[west]
		for o, err := range far.List(ctx, "", "") {
			w.must(errors.Join(err, far.Delete(ctx, o.Key)))
		}
		time.Sleep(2 * time.Minute)
		machine, _ := w.machine(west, nil)
		plan, err := hubnode.PlanPromotion(ctx, w.hubConfig(west, false), machine)
		w.must(err)
		if err := plan.CheckHandover(); err != nil || len(plan.Groups) != 3 {
			w.t.Errorf("%+v: %v", plan.Groups, err)
		}
	})
}
