package cache

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/storage"
)

func TestOnlyWritersThatOverlapUseSeveralSegments(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var delay atomic.Int64
		cfg, d := Config{Segment: 1 << 20}, slowDisk(&delay)
		p := openPool(t, cfg, d)
		s := openStore(t, p, "a", Deps{})
		add(s, 100, 110, 10_000)
		alone := p.Stats().Segments
		delay.Store(int64(time.Millisecond))
		refs := make([]storage.Ref, maxLanes)
		var writers sync.WaitGroup
		for i := range refs {
			writers.Go(func() { refs[i] = add(s, i, i+1, 10_000)[0] })
		}
		writers.Wait()
		delay.Store(0)
		if together := p.Stats().Segments; alone != 1 || together != maxLanes {
			t.Errorf("%d segments for one writer, and %d for many", alone, together)
		}
		p.Close()
		readAll(t, openStore(t, openPool(t, cfg, d), "a", Deps{}), refs)
	})
}
