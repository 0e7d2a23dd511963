package meta

import (
	"fmt"
	"testing"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/rights"
)

func TestTheEntriesOfTheLeastRecentlyUsedDirectoriesGoFirst(t *testing.T) {
	b := newBench(t, 80)
	fill := func(dir fabric.Ino) {
		b.grant(dir, rights.R|rights.D)
		for i := range 20 {
			b.table.ensureDir(dir).set(fmt.Sprint(i), entry{ino: 100})
		}
		b.table.trimEntries(20)
	}
	for _, dir := range []fabric.Ino{5, 2, 4, 3} {
		fill(dir)
	}
	b.Name(5, "0")
	fill(6)
	fill(7)
	for dir, want := range map[fabric.Ino]bool{2: false, 3: true, 4: false, 5: true, 6: true, 7: true} {
		if _, cached := b.Name(dir, "0"); cached != want {
			t.Errorf("directory %d is cached: %v", dir, cached)
		}
	}
}

// BenchmarkFirstListing lists a cached directory of a million names after a change. Only the copy holds the lock.
func BenchmarkFirstListing(b *testing.B) {
	d := &directory{entries: map[string]entry{}}
	for i := range 1_000_000 {
		d.set(fmt.Sprintf("%07d", i), entry{ino: 2, cookie: fabric.FirstCookie + fabric.Cookie(i)})
	}
	for _, step := range []string{"copy", "copy and sort"} {
		b.Run(step, func(b *testing.B) {
			for b.Loop() {
				d.byName = nil
				if list := d.copyOfEntries(true); step != "copy" {
					list.after(fabric.Pos{ByName: true})
				}
			}
		})
	}
}
