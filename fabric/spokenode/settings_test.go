package spokenode

import (
	"testing"

	"github.com/spokefs/spokefs/fabric/config"
)

func TestReadAheadFollowsMemoryUnlessItIsSet(t *testing.T) {
	for _, c := range []struct{ memory, inFlight, want int64 }{
		{0, 0, 1 << 30}, {512 << 20, 0, 256 << 20}, {2 << 30, 0, 512 << 20}, {64 << 30, 0, 1 << 30}, {64 << 30, 16 << 20, 16 << 20},
	} {
		var cfg config.Spoke
		cfg.Memory.Bytes, cfg.Link.InFlight.Bytes = c.memory, c.inFlight
		if got := spokeConfig(cfg); got.ReadAhead != c.want || got.Prefetch != c.want {
			t.Errorf("%+v: read-ahead %d, prefetch %d", c, got.ReadAhead, got.Prefetch)
		}
	}
}
