package cache

import (
	"maps"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/disk"
)

// slowDisk returns a disk on which each operation takes the duration in delay.
func slowDisk(delay *atomic.Int64) Disk {
	return Disk{Dir: disk.Faulty(disk.NewMem(), func(disk.Op, string) error {
		time.Sleep(time.Duration(delay.Load()))
		return nil
	})}
}

func TestTimeGoesToThePartThatIsSlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, Config{})
		var delay atomic.Int64
		source := stepped{r.blobs, make(chan error, 1)}
		s := openStore(t, openPool(t, Config{}, slowDisk(&delay)), "a", Deps{Blobs: source, Verify: r.hasher.Verify})
		read := func(f cachedFile) map[string]time.Duration {
			if err := s.ReadParts(t.Context(), storage.Demand, f.parts(make([]byte, 1000), 0), func() {}); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Minute)
			_, recent := s.Spent()
			return recent
		}
		time.AfterFunc(time.Second, func() { close(source.steps) })
		if spent := read(r.putFile(0, 1)); !maps.Equal(spent, map[string]time.Duration{"hub": time.Second}) {
			t.Errorf("with a slow source: %v", spent)
		}
		delay.Store(int64(10 * time.Millisecond))
		for _, what := range []string{"miss", "hit"} {
			if spent := read(r.putFile(1, 1)); spent["disk"] < 9*time.Millisecond || spent["hub"] > 0 {
				t.Errorf("a %s on a slow disk: %v", what, spent)
			}
		}
		delay.Store(0)
	})
}
