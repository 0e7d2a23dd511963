package planner

import (
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/internal/randperm"
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/prefetch/internal/walk"
)

// flatInventory returns the inventory of one directory.
func flatInventory(files []walk.Entry) *Inventory {
	var root Folder
	root.Fill(files)
	return NewInventory(&root)
}

// A hyphen and a dot sort before a slash, and a digit after it.
func TestAnInventoryHasTheOrdersOfLoaders(t *testing.T) {
	tree := map[string]string{"": "z a0 a/ a.x a-b/", "a/": "y m/ b m-n/", "a-b/": "2 1", "a/m/": "k", "a/m-n/": "k"}
	var paths []string // by inode
	var fill func(f *Folder, dir string)
	fill = func(f *Folder, dir string) {
		var entries []walk.Entry
		for name := range strings.FieldsSeq(tree[dir]) {
			e := walk.Entry{Ino: fabric.Ino(len(paths))}
			e.Name, e.Dir = strings.CutSuffix(name, "/")
			entries, paths = append(entries, e), append(paths, dir+name)
		}
		f.Fill(entries)
		for _, sub := range f.Subfolders {
			fill(sub, paths[sub.Ino])
		}
	}
	var root Folder
	fill(&root, "")
	inventory := NewInventory(&root)
	var got []string
	for _, index := range inventory.indexes {
		var order []string
		for _, i := range index {
			order = append(order, paths[inventory.inos[i]])
		}
		got = append(got, strings.Join(order, " "))
	}
	want := []string{
		"a.x a0 z a/b a/y a/m/k a/m-n/k a-b/1 a-b/2",
		"a-b/1 a-b/2 a.x a/b a/m-n/k a/m/k a/y a0 z",
		"z a0 a.x a/y a/b a/m/k a/m-n/k a-b/2 a-b/1",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
}

// BenchmarkLargestSet infers the order of as many files as ImageNet-21k has, and reports the heap that stays in use.
func BenchmarkLargestSet(b *testing.B) {
	const files = 14_200_000
	order := slices.Clone(randperm.Perm(0, files)[:2000])
	for b.Loop() {
		w := newWorld(files, 10<<30)
		w.SetFileLimit(files)
		w.scan = true
		for _, file := range order[:1000] {
			a := access(w.now.Add(5*time.Millisecond), file)
			a.Hit = prefetch.Miss // no order is sought for a job that never waits
			w.Observe(&a)
			w.settleDown()
		}
		if hits := w.readAll(order[1000:]); hits < 0.9 {
			b.Fatalf("the hit ratio is %.2f", hits)
		}
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		b.ReportMetric(float64(stats.HeapAlloc>>20), "MiB")
		runtime.KeepAlive(w)
	}
}
