package names

import (
	"fmt"
	"testing"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
)

// fill delivers a directory's whole listing in one page.
func (b *bench) fill(dir fabric.Ino, names int) {
	b.grant(dir, rights.R|rights.D)
	page := make([]namespace.Dirent, names)
	for i := range page {
		page[i].Name = fmt.Sprint(i)
		page[i].Inode.Ino = 100
	}
	l := Listing{Dir: dir}
	b.Collect(&l)
	b.StorePage(b.sess, &l, nil, page, true)
}

func TestTrimmingTakesFewDirectoriesAtATime(t *testing.T) {
	const limit, small = 4 * evictionScan, 2 * evictionScan
	b := newBench(limit)
	wantEntries := func(when string, want int) {
		t.Helper()
		cached := 0
		for _, d := range b.dirs {
			cached += d.size()
		}
		if cached != want || b.entries != want {
			t.Errorf("%d entries are cached and %d counted %s, want %d", cached, b.entries, when, want)
		}
	}
	for dir := range fabric.Ino(small) {
		b.fill(dir+2, 1)
	}
	b.fill(fabric.RootIno, limit)
	wantEntries("after one step", limit+small-evictionScan)
	b.trimEntries()
	wantEntries("after two steps", limit)
	b.ForgetAll()
	wantEntries("after all were forgotten", 0)
}

func TestTheEntriesOfTheLeastRecentlyUsedDirectoriesGoFirst(t *testing.T) {
	b := newBench(80)
	for _, dir := range []fabric.Ino{5, 2, 4, 3} {
		b.fill(dir, 20)
	}
	b.Name(5, "0")
	b.fill(6, 20)
	b.fill(7, 20)
	for dir, want := range map[fabric.Ino]bool{2: false, 3: true, 4: false, 5: true, 6: true, 7: true} {
		if _, cached := b.Name(dir, "0"); cached != want {
			t.Errorf("directory %d is cached: %v", dir, cached)
		}
	}
}

// BenchmarkFirstListing lists a cached directory of a million names after a change. Only the copy holds the lock.
func BenchmarkFirstListing(b *testing.B) {
	d := &Dir{entries: map[string]entry{}}
	for i := range 1_000_000 {
		d.set(fmt.Sprintf("%07d", i), entry{ino: 2, cookie: fabric.FirstCookie + fabric.Cookie(i)})
	}
	for _, step := range []string{"copy", "copy and sort"} {
		b.Run(step, func(b *testing.B) {
			for b.Loop() {
				d.byName = nil
				if list := d.list(true); step != "copy" {
					list.Sort()
				}
			}
		})
	}
}
