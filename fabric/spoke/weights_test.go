package spoke_test

import (
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric/spoke"
	"github.com/spokefs/spokefs/internal/testenv"
)

func TestWeightsShrinkWhileTheLinkIsTheLimit(t *testing.T) {
	testenv.Long(t)
	const slow, fast, size = "60ms,256mbit", "1ms,25gbit", 3 << 20
	for _, c := range []struct {
		link        string
		width       int
		least, most float64 // bytes on the link for each byte of the file
	}{
		{slow, 2, 0.6, 0.72},
		{slow, 4, 0.8, 0.88},
		{fast, 2, 0.97, 1.02},
	} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h, shape := local.NewHub(t), local.ParseShape(t, c.link)
				writer, reader := h.Shaped("writer", spoke.Config{}, shape, 64<<20), h.Shaped("reader", spoke.Config{}, shape, 64<<20)
				m := newMirrored(t, writer)
				var sent int64
				for seed := range uint64(2) { // the first upload measures the link
					sent = -writer.Traffic().Sent
					m.write(append([]byte("odd"), local.Weights(seed, size, c.width)...), 0)
					if err := m.file.Sync(t.Context()); err != nil {
						t.Fatal(err)
					}
					sent += writer.Traffic().Sent
				}
				m.check(reader)
				for way, bytes := range map[string]int64{"sent": sent, "received": reader.Traffic().Received} {
					if share := float64(bytes) / size; share < c.least || share > c.most {
						t.Errorf("%.3f of the bytes were %s", share, way)
					}
				}
			})
		})
	}
}
