package sim

import (
	"bytes"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke"
)

// appenders are sites that append to one file, of more than inline size, for sharedFor.
type appenders struct {
	sites int
	think time.Duration // between two appends of a site
	sync  bool          // after each
	uid   uint32
}

const sharedFor = 20 * time.Second

// run gives how many appends each site made, and the longest that one took. Each must be where it was said to be.
func (a appenders) run(t *testing.T, cfg spoke.Config) (counts []int, longest time.Duration) {
	calm(t, a.sites, cfg, func(t *testing.T, w *world, sites []fabric.FS) {
		ino, err := w.furnished(sites[0], "log", fabric.TypeFile)
		if err != nil {
			t.Fatal(err)
		}
		var mu sync.Mutex // guards records and longest
		var wg sync.WaitGroup
		var f fabric.File
		records, end := map[int64][]byte{}, time.Now().Add(sharedFor)
		counts = make([]int, a.sites)
		for i, n := range w.nodes {
			if f, err = n.running(w.ctx).portal.As(fabric.Cred{UID: a.uid}).Open(w.ctx, ino, fabric.OpenRead|fabric.OpenWrite); err != nil {
				t.Fatal(err)
			}
			mine := f
			wg.Go(func() {
				for record := make([]byte, fabric.MaxInline); time.Now().Before(end); record = fmt.Appendln(nil, i, counts[i]) {
					began := time.Now()
					off, _, err := mine.Append(w.ctx, record)
					if err == nil && a.sync {
						err = mine.Sync(w.ctx)
					}
					mu.Lock()
					if err != nil || records[off] != nil {
						t.Errorf("append at %d, where %q is: %v", off, records[off], err)
					}
					records[off], longest = record, max(longest, time.Since(began))
					mu.Unlock()
					counts[i]++
					time.Sleep(a.think)
				}
			})
		}
		wg.Wait()
		all := make([]byte, 1<<20)
		if _, err := f.ReadAt(w.ctx, all, 0); err != nil {
			t.Fatal(err)
		}
		for off, record := range records {
			if !bytes.HasPrefix(all[off:], record) {
				t.Fatalf("%.20q is not at %d", record, off)
			}
		}
	})
	return counts, longest.Round(10 * time.Millisecond)
}

// TestSharedFile measures, in virtual time, what turns give to sites that write one file; -v prints it.
func TestSharedFile(t *testing.T) {
	const forwarded = int(sharedFor / calmRTT) // the most for a site that sent each append to the hub
	for _, c := range []struct {
		appenders
		least int // of each site
	}{
		{appenders{sites: 2, think: 5 * time.Millisecond}, 2 * forwarded},
		{appenders{sites: 2, think: 5 * time.Millisecond, uid: 1000}, 2 * forwarded},
		{appenders{sites: 4, think: 5 * time.Millisecond}, forwarded},
		{appenders{sites: 2, think: 5 * time.Millisecond, sync: true}, 8},
		{appenders{sites: 2, think: 500 * time.Millisecond}, 8},
	} {
		counts, longest := c.run(t, spoke.Config{})
		t.Logf("%d sites, every %v, sync %t, uid %d: %v appends, the longest %v", c.sites, c.think, c.sync, c.uid, counts, longest)
		if slices.Min(counts) < c.least {
			t.Errorf("a site made fewer than %d", c.least)
		}
		if testing.Verbose() {
			counts, longest = c.run(t, spoke.Config{Quantum: -1})
			t.Logf("without turns: %v, %v", counts, longest)
		}
	}
}
