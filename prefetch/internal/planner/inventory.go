package planner

import (
	"cmp"
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/internal/randperm"
	"github.com/spokefs/spokefs/prefetch/internal/detect"
	"github.com/spokefs/spokefs/prefetch/internal/order"
)

// Inventory is the files of a data set, without their names.
type Inventory struct {
	inos  []fabric.Ino
	sizes []int64
	// indexes are the distinct ways in which a loader may number the files.
	indexes [][]int32
}

// NewInventory numbers the files of a survey in the order of a depth-first listing, and uses the folders up. The caller
// should not hold up the planner meanwhile.
func NewInventory(root *Folder) *Inventory {
	folders, files := root.appendTree(nil), 0
	for _, f := range folders {
		f.first = int32(files)
		files += len(f.inos)
	}
	c := &Inventory{inos: make([]fabric.Ino, 0, files), sizes: make([]int64, 0, files)}
	for _, f := range folders {
		c.inos = append(c.inos, f.inos...)
		c.sizes = append(c.sizes, f.sizes...)
		f.inos, f.sizes = nil, nil
	}
	byClass := root.appendByClass(make([]int32, 0, files))
	byPath := root.appendByPath(make([]int32, 0, files))
	for _, index := range [][]int32{byClass, byPath, randperm.Identity(files)} {
		if !slices.ContainsFunc(c.indexes, func(other []int32) bool { return slices.Equal(other, index) }) {
			c.indexes = append(c.indexes, index)
		}
	}
	return c
}

// Surveyed takes the result of Effects.Survey. inv is nil if the survey failed or found too many files.
func (p *Planner) Surveyed(now fabric.Instant, c detect.Candidate, inv *Inventory) {
	p.now = max(p.now, now)
	delete(p.catalog.surveys, c)
	if inv == nil || len(inv.inos) < 2 {
		return
	}
	var bytes int64
	for _, size := range inv.sizes {
		bytes += size
	}
	if len(inv.inos) < order.MinFiles && bytes < 2*detect.Large {
		return
	}
	s := p.catalog.setFor(c, inv)
	if s == nil {
		return
	}
	fresh := len(s.files) == 0
	p.catalog.expect(s, len(inv.inos), bytes)
	numbers := make([]int32, len(inv.inos))
	var visited []int32
	for i, ino := range inv.inos {
		numbers[i] = s.find(ino)
		if numbers[i] < 0 {
			numbers[i] = p.catalog.claim(s, ino, inv.sizes[i])
			if f := &s.files[numbers[i]]; f.visits > 0 && f.idle(p.now) < time.Minute {
				visited = append(visited, numbers[i])
			}
		}
	}
	for _, index := range inv.indexes {
		for i := range index {
			index[i] = numbers[index[i]]
		}
	}
	if !s.orders.SetIndexes(inv.indexes) {
		return
	}
	s.sweep.restartAt(p.sweepStart())
	loose := p.catalog.loose
	lastVisit := func(n int32) uint32 { return loose.files[loose.find(s.files[n].ino)].lastSeq }
	slices.SortFunc(visited, func(a, b int32) int { return cmp.Compare(lastVisit(a), lastVisit(b)) })
	if fresh {
		p.restore(s, visited)
	}
	p.observer.replayVisits(s, visited)
	p.retainer.divideSpace()
	p.retainer.inherit(s, visited)
}
