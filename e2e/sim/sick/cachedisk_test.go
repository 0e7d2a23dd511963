package sick

import (
	"errors"
	"log/slog"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/cache"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/host"
	"github.com/spokefs/spokefs/fabric/host/diskcache"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/disk"
)

func TestACacheDiskComesBackWithoutARestart(t *testing.T) {
	const retryEvery = 30 * time.Second
	synctest.Test(t, func(t *testing.T) {
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		var works atomic.Bool
		plan := func(disk.Op, string) error {
			if !works.Load() {
				return syscall.EIO
			}
			return nil
		}
		device := disk.NewMem()
		h := host.Host{Log: slog.New(slog.DiscardHandler)}
		h.OpenDir = func(string) (disk.Dir, error) { return disk.Faulty(device, plan), plan(disk.OpLook, "") }
		c, err := diskcache.Open(config.Cache{Dirs: []string{"/cache"}}, disk.NewMem(), h)
		must(err)
		defer c.Close()
		store, err := c.Open("main", cache.Deps{})
		must(err)
		blobs := byte(0)
		expect := func(when string, inUse bool) {
			t.Helper()
			for range 20 {
				blobs++
				store.Add(storage.Ref{Sum: [32]byte{blobs}, Len: 1000}, storage.Chunk, make([]byte, 1000))
			}
			time.Sleep(3 * retryEvery)
			if _, disks := c.Status(); len(disks) != 1 || (disks[0].Error == "") != inUse || (disks[0].Bytes > 0) != inUse {
				t.Fatalf("%s: %+v", when, disks)
			}
		}
		repair := func() {
			works.Store(true)
			time.Sleep(2 * retryEvery)
		}
		expect("missing at the start", false)
		repair()
		expect("added", true)

		space, err := device.Dir("main")
		must(err)
		shelf, err := space.Dir("cache")
		must(errors.Join(err, disk.WriteFile(shelf, "foreign", []byte("kept"))))
		works.Store(false)
		expect("failing", false)
		repair()
		if left, err := shelf.List(); len(left) != 1 || left[0].Name != "foreign" {
			t.Errorf("the repaired disk has %v: %v", left, err)
		}
		expect("repaired", true)
		if _, err := device.Lock("LOCK"); !errors.Is(err, disk.ErrLocked) {
			t.Errorf("another node could use the disk: %v", err)
		}
	})
}
