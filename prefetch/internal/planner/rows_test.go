package planner

import (
	"slices"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/internal/randperm"
	"github.com/spokefs/spokefs/prefetch"
)

func TestSeedOfRowsIsFound(t *testing.T) {
	const n = 1500
	for name, c := range map[string]struct {
		shards          int
		request, around int64
	}{
		"pread":              {1, 128 << 10, 0},
		"shards":             {3, 128 << 10, 0},
		"one page at a time": {1, page, 0},
		"read around faults": {1, 16 << 10, 16 << 10},
	} {
		a := newArchive(n, c.shards, 110_000, 0.3)
		a.request, a.around, a.scan = c.request, c.around, true
		a.overtaking = c.around > 0
		for epoch := range uint32(3) {
			openings := loader{1, 4, 16}.openings(randperm.Perm(7+epoch, n), 1)
			for i, o := range openings { // forked workers share one open file, and each shard has a range of the indexes
				perShard := int32(n / c.shards)
				openings[i] = opening{1, o.file%perShard*int32(c.shards) + o.file/perShard}
			}
			ratio := a.read(openings)
			if job := a.job(); epoch > 0 && (ratio < 0.9 || !strings.Contains(job.Pattern, "shuffled with seed")) {
				t.Errorf("%s, epoch %d: hit ratio %.3f with %q and %d records", name, epoch+1, ratio, job.Pattern, job.Records)
			}
		}
	}
}

func TestRestOfASampleComesWithItsFirstPage(t *testing.T) {
	const n, length = 2000, 110_000
	a := newArchive(n, 1, length, 0.3)
	a.request = page
	openings := loader{1, 4, 16}.openings(randperm.Perm(1, n), 1)
	a.read(openings[:100])
	a.fetched = 0
	if a.read(openings[100:200]); a.fetched < 90*length || a.fetched > 105*length {
		t.Errorf("a hundred samples fetched %d bytes", a.fetched)
	}
}

// In a large HDF5 file, each worker begins by reading a node of the index for nearly every sample.
func TestALargeIndexIsNotTakenForRepeatedSamples(t *testing.T) {
	const n, nodes = 2000, 50
	a := newArchive(n, 1, 110_000, 0.3)
	a.scan = true
	var hits float64
	for epoch := range uint32(2) {
		hits = 0
		for i, sample := range randperm.Perm(7+epoch, n) {
			if i < n/2 {
				node := a.record(sample % nodes * (n / nodes))
				a.Observe(&prefetch.Access{At: a.now, Op: prefetch.Read, Process: 2,
					Ino: node.Ino, Off: node.Off, Len: page, Size: a.size()})
			}
			hits += a.read([]opening{{1, sample}})
		}
	}
	if hits < 0.9*n {
		t.Errorf("%.0f hits of %d in the second epoch, with %q", hits, n, a.job().Pattern)
	}
}

func TestValidationFileIsNotNumberedWithTheRows(t *testing.T) {
	const n = 1500 // in each of two files, of which the first has the even samples
	for _, every := range []int{n, n / 3} {
		a := newArchive(2*n, 2, 110_000, 0.15)
		a.scan = true
		read := func(samples []int32, file int32) float64 {
			openings := loader{1, 4, 8}.openings(samples, 1)
			for i := range openings {
				openings[i].file = 2*openings[i].file + file
			}
			return a.read(openings)
		}
		read(randperm.Identity(16), 1) // a sanity check
		for epoch := range uint32(3) {
			for part := range slices.Chunk(randperm.Perm(7+epoch, n), every) {
				if ratio := read(part, 0); epoch > 0 && ratio < 0.85 {
					t.Errorf("validation every %d samples, epoch %d: hit ratio %.3f", every, epoch+1, ratio)
				}
				read(randperm.Identity(400), 1)
			}
		}
	}
}
