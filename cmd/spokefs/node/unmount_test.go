package node

import (
	"errors"
	"maps"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyOverlappingMountsWaitForEachOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		var mounts []mounted
		start, began := time.Now(), map[string]time.Duration{}
		for _, dir := range []string{"/a/inner", "/ab", "/b", "/a", "/b/covered"} {
			mounts = append(mounts, mounted{dir, func() error {
				mu.Lock()
				began[dir] = time.Since(start)
				mu.Unlock()
				time.Sleep(time.Second)
				return syscall.EBUSY
			}})
		}
		if err := unmountAll(mounts); !errors.Is(err, syscall.EBUSY) {
			t.Errorf("got the error %v, want that of the mounts", err)
		}
		want := map[string]time.Duration{"/a/inner": 0, "/ab": 0, "/b": 0, "/a": time.Second, "/b/covered": time.Second}
		if !maps.Equal(began, want) {
			t.Errorf("the unmounts began at %v, want %v", began, want)
		}
	})
}
