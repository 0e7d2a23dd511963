package planner

import (
	"math/rand/v2"
	"testing"

	"github.com/spokefs/spokefs/internal/base/randperm"
)

func TestAnOrderIsFollowedBesideAnotherJob(t *testing.T) {
	const n = 2000
	for name, orderOf := range map[string]func(epoch uint32) []int32{
		"sampler":  func(epoch uint32) []int32 { return randperm.Perm(1337+epoch, n) },
		"sorted":   func(uint32) []int32 { return randperm.Identity(n) },
		"repeated": func(uint32) []int32 { return randperm.Perm(0xc0ffee, n) },
	} {
		w, other := newWorld(n, n*fileSize*3/10), rand.New(rand.NewPCG(1, 2))
		for epoch := range uint32(3) {
			hits := 0.0
			for i, o := range (loader{1, 4, 16}).openings(orderOf(epoch), 100+10*epoch) {
				hits += w.run([]opening{o})
				w.run([]opening{{uint32(1 + i%3), other.Int32N(n)}})
			}
			if epoch > 0 && hits < 0.9*n {
				t.Errorf("%s, epoch %d: hit ratio %.2f", name, epoch+1, hits/n)
			}
		}
	}
}
