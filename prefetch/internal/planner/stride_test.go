package planner

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/spokefs/spokefs/internal/randperm"
	"github.com/spokefs/spokefs/prefetch/internal/extent"
)

// shareOf returns the samples of the second of several nodes that read without a shuffle.
func shareOf(samples, ranks, nodes int) []int32 {
	return slices.DeleteFunc(randperm.Identity(samples), func(i int32) bool { return int(i)/ranks%nodes != 1 })
}

func TestANodeGetsItsStripesAhead(t *testing.T) {
	const mine = 2400
	for _, c := range []struct {
		loader
		nodes           int
		length, request int64
	}{
		{loader{1, 1, 1}, 2, 110_000, 128 << 10},
		{loader{1, 4, 16}, 3, 110_000, 16 << 10},
		{loader{8, 2, 4}, 16, 60_000, 128 << 10},
		{loader{2, 4, 32}, 100, 8192, page},
		{loader{1, 2, 2}, 4, 1_500_000, 128 << 10},
	} {
		a := newArchive(mine*c.nodes, 1, c.length, 2) // so that pieces stay
		a.request = c.request
		for pass := range 2 {
			clear(a.cached)
			a.fetched = 0
			hits := a.read(c.openings(shareOf(a.samples, c.ranks, c.nodes), 10))
			if bytes := float64(a.fetched) / float64(mine*(c.length+extent.ChunkSlack/2)); hits < 0.9 || bytes > 1.2 {
				t.Errorf("%+v, pass %d: hit ratio %.2f, %.2f times the bytes", c, pass, hits, bytes)
			}
			if job := a.job(); job.Pattern == "random reads inside large files" || job.Hits < 0 {
				t.Errorf("%+v, pass %d: %+v", c, pass, job)
			}
		}
	}
}

func TestStreamsThatHaveEndedLeaveRoomForOthers(t *testing.T) {
	const n, length = 40_000, 128 << 10
	a := newArchive(n, 1, length, 0.03)
	random := rand.New(rand.NewPCG(1, 2))
	for part := range slices.Chunk(randperm.Perm(1, n/400), 25) {
		var read int64
		a.fetched = 0
		for _, block := range part {
			samples := randperm.Identity(n)[block*400:][:50+random.IntN(200)]
			a.read(loader{1, 1, 1}.openings(samples, 10))
			read += int64(len(samples)) * length
		}
		if a.fetched < read*3/4 {
			t.Errorf("%d of %d bytes were fetched ahead", a.fetched, read)
		}
	}
}

func TestShortRunsOfStripesWasteLittle(t *testing.T) {
	const length, runs, stripes = 128 << 10, 20, 20
	a := newArchive(runs*1000, 1, length, 2)
	for _, run := range randperm.Perm(1, runs) {
		a.read(loader{1, 1, 1}.openings(shareOf(a.samples, 1, 4)[run*250:][:stripes], 10))
	}
	if times := float64(a.fetched) / (runs * stripes * length); times < 0.8 || times > 1.6 {
		t.Errorf("%.2f times the bytes were fetched ahead", times)
	}
}

func TestAShuffleAfterAStrideIsRecognised(t *testing.T) {
	const n = 4200
	a := newArchive(n, 1, 60_000, 0.3)
	l := loader{1, 1, 1}
	mine := slices.DeleteFunc(randperm.Identity(n), func(i int32) bool { return i%7 >= 5 })
	a.read(l.openings(mine, 10))
	a.read(l.openings(pick(mine, randperm.Perm(1, len(mine))[:600]), 20))
	if job := a.job(); job.Pattern != "random reads inside large files" {
		t.Errorf("the pattern is %q", job.Pattern)
	}
}
