package doctor

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/fabric/host"
	"github.com/spokefs/spokefs/storage/disk"
)

func TestWaitsForACoreAreNotTheDisksTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, err := unnamedFile(t.TempDir())
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		waited := time.Hour
		took, err := timeSyncedWrite(f, []byte("x"), func() time.Duration {
			time.Sleep(5 * time.Second) // twice, and nothing else takes simulated time
			waited += 9 * time.Second
			return waited
		})
		if took != time.Second || err != nil {
			t.Errorf("10s with a wait of 9s count as %v: %v", took, err)
		}
	})
}

type diskOf1TiB struct{ realDir }

type realDir = disk.Dir

func (diskOf1TiB) Usage() (total, free int64, err error) { return 1 << 40, 1 << 40, nil }

func TestACacheWantsItsShareOfTheDisk(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "spoke.toml")
	settings := fmt.Appendf(nil, "[spoke]\ndata = %q\ncache_dirs = [%q]\ncache_percent = 25\n", dir+"/data", dir+"/cache")
	if err := os.WriteFile(file, settings, 0o600); err != nil {
		t.Fatal(err)
	}
	n := gatherNode(t.Context(), file, host.Host{OpenDir: func(path string) (disk.Dir, error) {
		dir, err := disk.OS(path)
		return diskOf1TiB{dir}, err
	}})
	if len(n.Disks) != 2 || n.Disks[1].Wanted != 256<<30 {
		t.Errorf("got %+v, want a cache of 256 GiB", n)
	}
	if entries, err := os.ReadDir(dir); len(entries) != 1 {
		t.Errorf("the directory has %v, want only the config file: %v", entries, err)
	}
}
