package hubnode

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/spokefs/spokefs/cmd/spokefs/monitor/health"
	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/spoke/spokenode"
	"github.com/spokefs/spokefs/internal/testenv"
	"github.com/spokefs/spokefs/storage/disk"
)

// reports tells whether the node's status has a finding of a kind with these words.
func (n *testNode) reports(code, words string) bool {
	return slices.ContainsFunc(health.Check(new(n.status())), func(f admin.Finding) bool {
		return f.Code == code && strings.Contains(f.Summary, words)
	})
}

func TestAHubOutlastsAFullDisk(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	harness.Root(t)
	dir, ctx := t.TempDir(), t.Context()
	data := filepath.Join(dir, "hub-1")
	must(t, os.Mkdir(data, 0o700))
	if err := syscall.Mount("tmpfs", data, "tmpfs", 0, "size=1g,mode=700"); err != nil {
		harness.Lacking(t, err)
	}
	t.Cleanup(func() { syscall.Unmount(data, syscall.MNT_DETACH) })
	h := hubWithMain(t, dir)
	leave := func(bytes int64) {
		total, free, err := h.hub.dir.Usage()
		must(t, err)
		must(t, syscall.Mount("", data, "", syscall.MS_REMOUNT, fmt.Sprint("size=", total-free+bytes)))
	}
	writer, reader := h.west(t), h.west(t)
	writer.start(t)
	fs := writer.root(t)
	old, late := noise(1, 100_000), noise(2, 100_000)
	synced(t, fs, "old", old)
	synced(t, fs, "unwanted", nil)

	leave(100 << 20)
	eventually(t, "the hub warns", func() bool { return h.reports("SpokefsHubDiskLow", "will refuse") })
	ino := synced(t, fs, "late", nil)

	leave(1 << 20)
	eventually(t, "the hub refuses", func() bool { return h.reports("SpokefsHubDiskLow", "refuses") })
	if _, free, err := h.hub.dir.Usage(); free < 16<<20 {
		t.Errorf("the reserve has left %d bytes: %v", free, err)
	}
	reader.start(t)
	far := reader.root(t)
	has(t, far, "old", old)
	if _, _, err := far.Make(ctx, far.Root(), "new", fabric.NodeSpec{Type: fabric.TypeFile}); !errors.Is(err, fabric.NoSpace) {
		t.Errorf("a create ends with %v", err)
	}
	_, err := far.Remove(ctx, far.Root(), "unwanted", fabric.RemoveFile, fabric.Cond{})
	must(t, err)
	_, err = h.Backup(ctx)
	must(t, err)
	f, err := fs.Open(ctx, ino, fabric.OpenWrite)
	must(t, err)
	defer f.Close(ctx)
	_, _, err = f.WriteAt(ctx, late, 0)
	must(t, err)
	syncEnded := make(chan error, 1)
	go func() { syncEnded <- fs.Sync(ctx, ino) }()
	eventually(t, "the upload is tried again and again", func() bool {
		return slices.ContainsFunc(writer.measured(t).Waiting, func(w admin.Waiting) bool {
			return w.For == "the hub to store an upload" && w.Longest > time.Second
		})
	})
	if len(syncEnded) > 0 {
		t.Fatalf("a sync does not wait for room: %v", <-syncEnded)
	}

	leave(1 << 30)
	eventually(t, "the hub recovers", func() bool { return !h.reports("SpokefsHubDiskLow", "") })
	must(t, <-syncEnded)
	synced(t, far, "new", old)
	has(t, far, "late", late)
}

func TestASpokeOutlastsAFrozenCacheDisk(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	h := hubWithMain(t, t.TempDir())
	old, saved := noise(1, 1<<20), noise(2, 1<<20)
	synced(t, h.root(t), "old", old)

	var frozen atomic.Bool
	thawed := make(chan struct{})
	thaw := sync.OnceFunc(func() { close(thawed) })
	defer thaw()
	host := thisMachine
	host.OpenDir = func(path string) (disk.Dir, error) {
		dir, err := thisMachine.OpenDir(path)
		return disk.Faulty(dir, func(op disk.Op, _ string) error {
			if frozen.Load() && op.Changes() {
				<-thawed
			}
			return nil
		}), err
	}
	n := h.west(t)
	n.cfg.Spoke.CacheDirs = []string{t.TempDir()}
	var err error
	n.remote, err = spokenode.OpenRemote(*n.cfg.Spoke, spokenode.Deps{Host: host})
	must(t, err)
	n.spoke = n.remote.Spoke
	n.stops = append(n.stops, n.remote.Close)
	must(t, n.remote.Refresh(t.Context()))

	frozen.Store(true)
	synced(t, n.root(t), "saved", saved)
	has(t, n.root(t), "old", old)
	has(t, h.root(t), "saved", saved)
	if !n.reports("SpokefsCacheDiskFailed", "has not answered") {
		t.Errorf("the status has %+v", n.status().CacheDisks)
	}

	thaw()
	eventually(t, "the disk is used again", func() bool {
		has(t, n.root(t), "old", old)
		return !n.reports("SpokefsCacheDiskFailed", "") && n.status().Cache.Bytes >= int64(len(old))
	})
}
