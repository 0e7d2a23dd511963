package planner

import (
	"testing"
	"time"

	"github.com/spokefs/spokefs/internal/randperm"
)

// siteWorld has memory for 100 files.
type siteWorld struct{ *world }

func (siteWorld) TransitRoom() (int64, bool) { return 100 * fileSize, true }

func TestANodeOfASiteHoldsOnlyWhatItReadsNext(t *testing.T) {
	const n = 2000
	w := newWorld(n, n*fileSize/2)
	w.effects, w.scan = siteWorld{w}, true
	w.readAll(randperm.Perm(3, n))
	hits := w.readAll(randperm.Perm(4, n)[:n/2])
	if held := w.retainer.held / fileSize; hits < 0.99 || held > 200 {
		t.Errorf("%.3f hits, with %d files held", hits, held)
	}
}

// singleWorld has memory for 200 files and no peers. It counts the files that it fetches.
type singleWorld struct {
	*world
	fetched, written int
}

func newSingleWorld(files int) *singleWorld {
	w := &singleWorld{world: newWorld(files, int64(files)*fileSize*3/10)}
	w.effects, w.scan = w, true
	return w
}

func (*singleWorld) TransitRoom() (int64, bool) { return 200 * fileSize, false }

func (w *singleWorld) Fetch(b *Batch) {
	for i, r := range b.Ranges {
		w.fetched++
		if !r.ReadOnce {
			w.written++
		}
		b.Ranges[i].ReadOnce = false // the world knows its holds by their ranges
	}
	w.world.Fetch(b)
}

// epoch reads the first bytes of each file, and returns the number of misses.
func (w *singleWorld) epoch(order []int32, interval time.Duration, bytes int64) (misses int) {
	w.fetched, w.written = 0, 0
	for _, file := range order {
		a := access(w.now.Add(interval), file)
		a.Len = bytes
		if !w.holding[Range{Ino: a.Ino, Len: fileSize}] {
			misses++
		}
		w.Observe(&a)
		w.settleDown()
	}
	return misses
}

func TestEpochsBeyondTheCacheLeaveItsDiskAlone(t *testing.T) {
	const n = 4000
	for _, c := range []struct {
		name     string
		interval time.Duration
		bytes    int64
		spared   bool
	}{
		{"a fast job", time.Millisecond, fileSize, true},
		{"a job that reads no file to its end", time.Millisecond, fileSize - 100, true},
		{"a slow job", 20 * time.Millisecond, fileSize, false},
	} {
		w := newSingleWorld(n)
		w.epoch(randperm.Perm(3, n), c.interval, c.bytes)
		w.epoch(randperm.Perm(4, n), c.interval, c.bytes)
		misses := w.epoch(randperm.Perm(5, n), c.interval, c.bytes)
		held := len(w.catalog.sets[0].held)
		if misses > n/100 || w.fetched > n*3/4 || (w.written < n/8) != c.spared || held > n*3/10+450 {
			t.Errorf("%s: %d misses; %d files fetched, %d written and %d held", c.name, misses, w.fetched, w.written, held)
		}
	}
}
