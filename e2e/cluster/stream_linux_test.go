package cluster

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/prefetch/streaming"
)

// bypassesPageCache reports whether a whole read of a file leaves none of it in the page cache.
func bypassesPageCache(t *testing.T, path string, want []byte) bool {
	t.Helper()
	f, err := os.Open(path)
	must(t, err)
	defer f.Close()
	got := make([]byte, len(want))
	if _, err := f.ReadAt(got, 0); err != nil || !bytes.Equal(got, want) {
		t.Fatalf("%s has other bytes: %v", path, err)
	}
	var pages unix.Cachestat_t
	must(t, unix.Cachestat(uint(f.Fd()), &unix.CachestatRange{}, &pages, 0))
	return pages.Cache == 0
}

func TestAKeptMountStillStreams(t *testing.T) {
	needsFUSE(t)
	harness.Root(t)
	harness.Linux(t, 6, 6)
	w := harness.Open(t, harness.Spec{})
	keeper := w.NewKeeper("keeper")
	must(t, keeper.Start(t.Context()))
	t.Cleanup(keeper.Kill)
	node, err := w.Join(t.Context(), "node", harness.Spec{Config: keeper.Config()})
	must(t, err)
	dir := filepath.Join(w.Dir, "mnt")
	must(t, node.Admin.Mount(t.Context(), admin.Mount{Portal: "main", Dir: dir, Stream: true}))
	t.Cleanup(func() { unix.Unmount(dir, unix.MNT_FORCE|unix.MNT_DETACH) })
	path, want := filepath.Join(dir, "large"), bytes.Repeat([]byte("stream, "), streaming.MinSize/8)
	must(t, os.WriteFile(path, want, 0o644))
	p := startProgram(t, dir)
	p.expect("import mmap; fd = os.open('large', os.O_RDONLY); os.fsync(fd); m = mmap.mmap(fd, 0, prot=mmap.PROT_READ)", "ok")
	for _, end := range []func(){func() { must(t, node.Stop()) }, node.Kill} {
		end()
		must(t, node.Start(t.Context()))
		if !bypassesPageCache(t, path, want) {
			t.Error("after a restart, the file goes through the page cache")
		}
		p.expect("r = os.pread(fd, 6, 8).decode()", "stream")
	}
	p.expect("r = m[-8:-2].decode()", "stream")
}

func TestJobsRecommendsStreamOnlyToMountsWithoutIt(t *testing.T) {
	needsFUSE(t)
	harness.Root(t)
	harness.Linux(t, 6, 6)
	w := harness.Open(t, harness.Spec{})
	node, err := w.Join(t.Context(), "node", harness.Spec{})
	must(t, err)
	plain, streamed := filepath.Join(w.Dir, "plain"), filepath.Join(w.Dir, "streamed")
	must(t, node.Admin.Mount(t.Context(), admin.Mount{Portal: "main", Dir: streamed, Stream: true}))
	must(t, os.Mkdir(filepath.Join(streamed, "set"), 0o755))
	const shards = 16
	shard := func(i int) string { return filepath.Join(streamed, "set", fmt.Sprintf("%02d.tar", i%shards)) }
	data := bytes.Repeat([]byte("a shard."), streaming.MinSize/8)
	for i := range shards {
		must(t, os.WriteFile(shard(i), data, 0o644))
	}
	advised := func() bool {
		reports, err := node.Admin.Jobs(t.Context())
		must(t, err)
		for _, job := range reports[0].Jobs {
			if slices.Contains(job.Advice, streaming.Advice) {
				return true
			}
		}
		return false
	}
	must(t, node.Mount(t.Context(), plain))
	harness.Eventually(t, "the advice", func() error {
		for i := range shards {
			if !bypassesPageCache(t, shard(i), data) {
				t.Fatal("the file goes through the page cache")
			}
		}
		if !advised() {
			return errors.New("there is none")
		}
		return nil
	})
	must(t, unix.Unmount(plain, 0))
	harness.Eventually(t, "the end of the advice", func() error {
		if advised() {
			return errors.New("it is still given")
		}
		return nil
	})
}
