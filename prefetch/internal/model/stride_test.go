package model

import (
	"testing"

	"github.com/spokefs/spokefs/internal/randperm"
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/prefetch/internal/extent"
)

func TestAShuffleSeldomLooksStrided(t *testing.T) {
	for _, length := range []int64{extent.MinPage, 30_000, 110_000, 1 << 20} {
		for _, size := range []int64{extent.LargeFile, 20 * extent.LargeFile} {
			var taken, all int
			for seed := range uint32(20) {
				st := newStride(extent.MinPage)
				samples := randperm.Perm(seed, int(size/length))
				for _, i := range samples[:min(len(samples), 2000)] {
					if st.strays > maxStrays {
						st = newStride(extent.MinPage)
					}
					if all++; st.observe(extent.Range{Ino: 1, Off: int64(i) * length, Len: length}, prefetch.Miss) {
						taken++
					}
				}
			}
			if taken > all/200 {
				t.Errorf("samples of %d bytes in %d: %d of %d were taken for stripes", length, size, taken, all)
			}
		}
	}
}
