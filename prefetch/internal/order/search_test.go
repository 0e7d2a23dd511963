package order

import (
	"math/rand/v2"
	"testing"

	"github.com/spokefs/spokefs/internal/randperm"
	"github.com/spokefs/spokefs/internal/testenv"
)

// firstOpens returns the first files that a loader's workers open, each working through a batch of its own.
func firstOpens(order []int32, workers, batch, count int) (opens []int32) {
	for i := range count {
		round, worker := i/workers, i%workers
		opens = append(opens, order[round/batch*workers*batch+worker*batch+round%batch])
	}
	return opens
}

func finish(s *Search) (Found, bool) {
	for !s.Step() {
	}
	return s.Result()
}

func TestSearchFindsTheSeed(t *testing.T) {
	testenv.Long(t)
	for _, c := range []struct {
		n, ranks, workers, batch, sample, prefix int
		seed                                     uint32
	}{
		{4000, 1, 4, 16, 64, 32, 1<<20 - 1},
		{168, 1, 4, 7, 42, 32, 12345},
		{1_281_167, 8, 8, 256, 64, 32, 42},
		{100_000, 16, 4, 32, 256, randperm.MaxPrefix, 9000},
	} {
		if testing.Short() && c.seed > 1<<14 {
			continue
		}
		order := randperm.Shard(randperm.Perm(c.seed, c.n), c.ranks, c.ranks/2)
		s := &Search{Indexes: [][]int32{randperm.Identity(c.n)}, Sample: firstOpens(order, c.workers, c.batch, c.sample), Prefix: c.prefix}
		if found, ok := finish(s); !ok || !found.Shuffled || found.Seed != c.seed {
			t.Errorf("%+v: found %+v, %v", c, found, ok)
		}
	}
}

func TestSearchFindsAKnownSeedInMidEpoch(t *testing.T) {
	order := randperm.Perm(7, 4000)
	s := &Search{Indexes: [][]int32{randperm.Identity(4000)}, Sample: firstOpens(order[2000:], 4, 16, 64), Known: []uint32{6, 7}}
	if found, ok := finish(s); !ok || found.Seed != 7 || found.Start != 2000 {
		t.Errorf("found %+v, %v", found, ok)
	}
}

func unseeded(n int) (sample []int32) {
	for _, file := range rand.New(rand.NewPCG(1, 2)).Perm(n)[:64] {
		sample = append(sample, int32(file))
	}
	return sample
}

func TestSearchFindsNothingInAnUnseededOrder(t *testing.T) {
	s := &Search{Indexes: [][]int32{randperm.Identity(4000)}, Sample: unseeded(4000), Prefix: 32}
	for !s.Step() && (!testing.Short() || s.Tried() < 1<<15) {
	}
	if found, ok := s.Result(); ok {
		t.Errorf("found %+v", found)
	}
}

// BenchmarkSearch measures a scan of all seeds.
func BenchmarkSearch(b *testing.B) {
	for b.Loop() {
		finish(&Search{Indexes: [][]int32{randperm.Identity(4000)}, Sample: unseeded(4000), Prefix: 32})
	}
}
