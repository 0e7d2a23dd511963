package cluster

import (
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric/admin"
)

// BenchmarkSnapshotPortal compares mounts of a snapshot with the local disk. Run it with -benchtime 1x. Ratios are of speed,
// so more is better. Hot files are in the page cache, and warm ones only on the node's disk.
func BenchmarkSnapshotPortal(b *testing.B) {
	b.Run("small", func(b *testing.B) {
		compareMounts(b, 3000, 110_000, 8, map[string]admin.Mount{"plain": {}, "read-only": {ReadOnly: true}})
	})
	b.Run("large", func(b *testing.B) {
		compareMounts(b, 4, 96<<20, 1, map[string]admin.Mount{"plain": {}, "passthrough": {Passthrough: 1 << 30}})
	})
}

func compareMounts(b *testing.B, files, size, readers int, mounts map[string]admin.Mount) {
	w := openSnapshotWorld(b, harness.Spec{}, files, size)
	node := w.join("node", harness.Spec{})
	disk := b.TempDir()
	w.fill(disk, files, size)
	seconds := func(dir string, warm bool) float64 {
		if warm {
			w.dropPages(dir)
			w.dropPages(node.Data())
		}
		began := time.Now()
		var all errgroup.Group
		for part := range slices.Chunk(rand.Perm(files), files/readers) {
			all.Go(func() error { return readThrough(dir, part) })
		}
		w.must(all.Wait())
		return time.Since(began).Seconds()
	}
	for name, m := range mounts {
		m.Portal = "set"
		dir := w.mount(node, m)
		if m.ReadOnly {
			w.awaitTurn(node, dir, 1)
		}
		seconds(dir, false)
		for _, state := range []string{"warm", "hot"} {
			ratios := make([]float64, 9)
			for i := range ratios {
				ratios[i] = seconds(disk, state == "warm") / seconds(dir, state == "warm")
			}
			slices.Sort(ratios)
			b.ReportMetric(ratios[len(ratios)/2], name+"-"+state+"/disk")
		}
	}
}

// readThrough reads samples with plain system calls, since package os would also ask the kernel to poll each file.
func readThrough(dir string, samples []int) error {
	buf := make([]byte, 1<<20)
	for _, i := range samples {
		fd, err := unix.Open(filepath.Join(dir, sampleName(i)), unix.O_RDONLY|unix.O_CLOEXEC, 0)
		if err != nil {
			return err
		}
		for n := 1; n > 0; {
			n, err = unix.Read(fd, buf)
		}
		unix.Close(fd)
		if err != nil {
			return err
		}
	}
	return nil
}

// dropPages takes the files below a directory out of the page cache.
func (w snapshotWorld) dropPages(dir string) {
	w.must(filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil || !e.Type().IsRegular() {
			return err
		}
		f, err := os.Open(path)
		if err != nil {
			return err
		}
		defer f.Close()
		w.must(unix.SyncFileRange(int(f.Fd()), 0, 0, unix.SYNC_FILE_RANGE_WRITE_AND_WAIT))
		return unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED)
	}))
}
