package spoke_test

import (
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric/spoke"
)

// The numbers are 1/5000 of ImageNet's files, and of the inodes that machines with 16 and 128 GiB cache by default.
func TestASecondEpochWaitsForNoMetadataThatFits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, writer := local.NewHub(t), &farSite{t: t}
		writer.Spoke, writer.Link = h.Far("writer", spoke.Config{}, rtt)
		paths := writer.makeTree(4, 65)
		writer.must(writer.FlushAll(t.Context()))
		time.Sleep(time.Minute) // the writer gives up its rights
		for name, inodes := range map[string]int{"small": 52, "large": 419} {
			s := &farSite{t: t}
			s.Spoke, s.Link = h.Far(name, spoke.Config{Inodes: inodes}, rtt)
			epoch := func(seed uint64, files int) time.Duration {
				began := time.Now()
				for _, i := range rand.New(rand.NewPCG(seed, 0)).Perm(len(paths))[:files] {
					_, err := s.find(paths[i])
					s.must(err)
				}
				return time.Since(began)
			}
			epoch(1, len(paths))
			if waited := epoch(2, min(inodes, len(paths))); (waited == 0) != (inodes > len(paths)) {
				t.Errorf("with %d inodes, the second epoch has waited %v", inodes, waited)
			}
		}
	})
}
