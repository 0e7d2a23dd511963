package planner

import (
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"

	"github.com/spokefs/spokefs/internal/randperm"
	"github.com/spokefs/spokefs/prefetch/internal/follow"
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

func TestTheJobsOfTwoNFSClientsAreFollowedApart(t *testing.T) {
	const n = 800
	for _, version := range []int{3, 4} {
		w := newWorld(n, n*fileSize*4/10)
		for epoch := range uint32(2) {
			hits, l := 0.0, loader{1, 4, 16}
			jobs := [][]opening{l.openings(randperm.Perm(42+epoch, n), 0), l.openings(randperm.Perm(epoch, n), 0)}
			for i := range 2 * n {
				o := opening{file: jobs[i%2][i/2].file}
				if w.client = netip.AddrFrom4([4]byte{192, 0, 2, byte(i % 2)}); version == 4 {
					o.process = follow.WholeClient | uint32(i%2)
				}
				hits += w.run([]opening{o}) / (2 * n)
			}
			t.Logf("NFS %d, epoch %d: hit ratio %.2f", version, epoch+1, hits)
			if want := []float64{0.7, 0.9}[epoch]; hits < want {
				t.Errorf("want at least %.2f", want)
			}
		}
		if got := w.Report(w.now).Jobs[0].Clients; !slices.Equal(got, []string{"192.0.2.0", "192.0.2.1"}) {
			t.Errorf("NFS %d: the clients are %q", version, got)
		}
	}
}
