package dirtotals

import (
	"math/rand/v2"
	"sort"

	"github.com/spokefs/spokefs/fabric"
)

// Point is one byte of a file.
type Point struct {
	Ino    fabric.Ino
	Offset int64
}

// Sample picks n bytes of a tree, each byte with the same probability. It returns fewer if the tree is empty or has
// shrunk since the count. For each point it reads at most one page per level of the tree.
func (c *Count) Sample(r Replica, dir fabric.Ino, n int) []Point {
	total := c.dirs[dir].Bytes
	if total <= 0 {
		return nil
	}
	// One point at a random place in each of n equal parts: even steps could keep hitting, say, every second file.
	// The seed is fixed so that an unchanged tree gives the same answer.
	random := rand.New(rand.NewPCG(uint64(dir), 0))
	offsets := make([]int64, n)
	for i := range offsets {
		offsets[i] = min(int64((float64(i)+random.Float64())/float64(n)*float64(total)), total-1)
	}
	return c.locate(r, dir, offsets, 0, nil)
}

// locate appends the points at sorted offsets of a tree. It changes offsets.
func (c *Count) locate(r Replica, dir fabric.Ino, offsets []int64, depth int, points []Point) []Point {
	marks := c.dirs[dir].marks
	for len(offsets) > 0 && depth <= fabric.MaxDepth {
		next := sort.Search(len(marks), func(i int) bool { return marks[i].offset > offsets[0] })
		var at mark
		if next > 0 {
			at = marks[next-1]
		}
		here := offsets
		if next < len(marks) {
			here = offsets[:countBelow(offsets, marks[next].offset)]
		}
		offsets = offsets[len(here):]
		entries, _ := readPage(r, dir, at.from)
		for _, e := range entries {
			if e.kind == fabric.TypeDir {
				e.size = c.dirs[e.ino].Bytes
			}
			inside := here[:countBelow(here, at.offset+e.size)]
			for i := range inside {
				inside[i] -= at.offset
			}
			here, at.offset = here[len(inside):], at.offset+e.size
			if e.kind == fabric.TypeDir {
				points = c.locate(r, e.ino, inside, depth+1, points)
				continue
			}
			for _, offset := range inside {
				points = append(points, Point{e.ino, offset})
			}
		}
	}
	return points
}

func countBelow(sorted []int64, limit int64) int {
	return sort.Search(len(sorted), func(i int) bool { return sorted[i] >= limit })
}
