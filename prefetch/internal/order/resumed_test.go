package order

import (
	"testing"

	"github.com/spokefs/spokefs/internal/randperm"
)

func TestSearchFindsAJobThatResumesInMidEpoch(t *testing.T) {
	for _, c := range []struct {
		files, ranks int
		seed, epoch  uint32
	}{{1200, 1, 0, 0}, {4000, 2, 1337, 89}, {100_000, 64, 42, 5}} {
		rest := randperm.Perm(c.seed+c.epoch, c.files)[c.files*4/5:]
		s := &Search{Indexes: [][]int32{randperm.Identity(c.files)}, Sample: firstOpens(randperm.Shard(rest, c.ranks, 0), 4, 16, 64), Prefix: 32}
		if found, ok := finish(s); !ok || found.Seed != c.seed+c.epoch || found.Start != c.files*4/5 {
			t.Errorf("%+v: found %+v, %v", c, found, ok)
		}
	}
}
