package names

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/fabric"
)

// Lists are read in any order and long after they were taken, also before the first sort.
func TestAListShowsTheDirectoryAsItWas(t *testing.T) {
	for seed := range uint64(20) {
		r := rand.New(rand.NewPCG(seed, 0))
		d := &Dir{entries: map[string]entry{}}
		var unread []func()
		for step := range 1000 {
			d.set(fmt.Sprint(r.IntN(300)), entry{ino: fabric.Ino(r.IntN(3)), cookie: fabric.Cookie(step + 1)})
			if step > 200 && r.IntN(20) == 0 {
				pos := fabric.Pos{ByName: r.IntN(2) == 0, At: fmt.Sprint(r.IntN(300)), After: fabric.Cookie(r.IntN(step))}
				list, want := d.list(pos.ByName), entriesFrom(d, pos)
				unread = append(unread, func() {
					if got := collect(list, pos); !slices.Equal(got, want) {
						t.Fatalf("seed %d, from %+v:\n got %v\nwant %v", seed, pos, got, want)
					}
				})
			}
			if len(unread) > 0 && r.IntN(30) == 0 {
				unread[r.IntN(len(unread))]()
			}
		}
		for _, read := range unread {
			read()
		}
	}
}

func entriesFrom(d *Dir, pos fabric.Pos) (all []namedEntry) {
	for name, e := range d.entries {
		if e.ino != 0 && (pos.ByName && name >= pos.At || !pos.ByName && e.cookie > pos.After) {
			all = append(all, namedEntry{name, e})
		}
	}
	slices.SortFunc(all, func(a, b namedEntry) int {
		if pos.ByName {
			return strings.Compare(a.name, b.name)
		}
		return cmp.Compare(a.cookie, b.cookie)
	})
	return all
}

func TestAPageAfterAChangeDoesNotCopyTheDirectory(t *testing.T) {
	const names, pages = 50_000, 100
	for _, byName := range []bool{false, true} {
		d := &Dir{entries: make(map[string]entry, 2*names)}
		for i := range names {
			d.set(fmt.Sprint(i), entry{ino: 2, cookie: fabric.Cookie(i + 1)})
		}
		d.list(byName).From(fabric.Pos{})
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		for i := range pages {
			d.set(fmt.Sprint(i), entry{})
			d.set(fmt.Sprint("new", i), entry{ino: 2, cookie: fabric.Cookie(names + i + 1)})
			d.list(byName).From(fabric.Pos{ByName: byName})
		}
		runtime.ReadMemStats(&after)
		if perPage := (after.TotalAlloc - before.TotalAlloc) / pages; perPage > names {
			t.Errorf("by name %v: a page allocates %d bytes", byName, perPage)
		}
	}
}

func collect(list *EntryList, pos fabric.Pos) (all []namedEntry) {
	for name, b := range list.From(pos) {
		all = append(all, namedEntry{name, entry{ino: b.Ino, cookie: b.Cookie}})
	}
	return all
}
