package train

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/cmd/spokefs/bench/testbed"
	"github.com/spokefs/spokefs/e2e/harness"
)

// nfs4Jobs must come near FUSE in the epochs whose entry in hits is 1. The others are only reported.
var nfs4Jobs = []loaderJob{
	{name: "files-shuffle", cache: 0.3, hits: []float64{1, 1}},
	{name: "files-distributed", cache: 0.3, hits: []float64{1, 1}},
	{name: "files-split", cache: 0.3, hits: []float64{1, 1}},
	{name: "files-manifest", cache: 0.3, hits: []float64{1, 0}}, // inferring its order takes the process IDs of the workers
	{name: "files-split", wrapped: true, cache: 0.3, hits: []float64{1, 1}},
	{name: "files-own", wrapped: true, cache: 0.3, hits: []float64{1}},
	{name: "pread-once", cache: 0.3, hits: []float64{0, 1}},
	{name: "files-plannedsplit", cache: 0.3, hits: []float64{1, 1}},
	{name: "array-shuffle", wrapped: true, cache: 0.3, hits: []float64{1}},
	{name: "hdf5-shuffle", cache: 0.3, hits: []float64{0, 1}},
	{name: "lmdb-shuffle", cache: 0.3, hits: []float64{0, 1}},
	{name: "arrow-once", cache: 0.3, hits: []float64{0, 1}},
}

// TestLoadersOverNFS4 runs each job over FUSE, and over the NFS client of a kernel in user mode. That kernel is too slow
// for timing, so the jobs wait for prefetch before each step, and their hit ratios are compared.
func TestLoadersOverNFS4(t *testing.T) {
	harness.OnlyByTarget(t, "loaders-nfs", "PyTorch is slow in user-mode Linux")
	needFUSE(t)
	must(t, harness.Available())
	b := &loaderBench{python: *fullPython, link: "5ms", samples: 960, size: 80_000, local: t.TempDir()}
	b.startHub(t)
	for _, job := range nfs4Jobs {
		t.Run(fmt.Sprintf("%s,run=%v", job.name, job.wrapped), func(t *testing.T) { b.compareNFS4(t, job) })
	}
}

func (b *loaderBench) compareNFS4(t *testing.T, job loaderJob) {
	kind, _, _ := strings.Cut(job.name, "-")
	b.prepare(t, kind)
	used := float64(b.samples * b.size)
	overNFS := b.runInGuest(t, job, kind, b.coldSpoke(t, int64(job.cache*used), "nfs", ""))
	mounted := b.coldSpoke(t, int64(job.cache*used), "fuse", "")
	for i, fuse := range b.run(t, job, filepath.Join(mounted.Address, kind), mounted) {
		nfs := overNFS[i]
		t.Logf("epoch %d: hit ratio %.2f of %d, at %.2f times the bytes used; over FUSE %.2f of %d, at %.2f", i+1,
			nfs.hitRatio(), nfs.opens, float64(nfs.fetched)/used, fuse.hitRatio(), fuse.opens, float64(fuse.fetched)/used)
		if job.hits[i] > 0 && nfs.hitRatio() < fuse.hitRatio()-0.1 {
			t.Error("want a hit ratio within 0.1 of FUSE's")
		}
	}
}

// runInGuest is run for a spoke that serves NFS.
func (b *loaderBench) runInGuest(t *testing.T, job loaderJob, kind string, spoke *testbed.Spoke) (epochs []epochResult) {
	before := totals(t, spoke)
	stdio := b.startInGuest(t, spoke, b.script(t, job.wrapped, "run", job.name, "/mnt/"+kind, fmt.Sprint("--epochs=", len(job.hits))))
	defer stdio.Close()
	for lines := bufio.NewScanner(stdio); lines.Scan(); {
		switch word, _, _ := strings.Cut(lines.Text(), " "); word {
		case "step":
			awaitPrefetch(t, spoke)
		case "epoch":
			now := totals(t, spoke)
			r := epochResult{opens: now.opens - before.opens, hits: now.hits - before.hits, fetched: now.fetched - before.fetched}
			epochs = append(epochs, r)
			before = now
		default:
			continue
		}
		io.WriteString(stdio, "\n")
	}
	if len(epochs) != len(job.hits) {
		t.Fatalf("the job ended after %d epochs", len(epochs))
	}
	return epochs
}

// startInGuest starts a command in a guest that has mounted the spoke at /mnt, and returns its standard input and output.
func (b *loaderBench) startInGuest(t *testing.T, spoke *testbed.Spoke, cmd *exec.Cmd) net.Conn {
	words := slices.Concat(cmd.Env[len(os.Environ()):], cmd.Args)
	script := fmt.Sprintf(`set -e
		mount -t nfs -o ro,port=$PORT $SERVER:/%s /mnt
		grep vers=4.2 /proc/mounts >&2
		cd %q
		env '%s'
		umount -l /mnt`, testbed.Portal, cmd.Dir, strings.Join(words, "' '"))
	guest := harness.KernelNFS{
		NFS: int(netip.MustParseAddrPort(spoke.Address).Port()), Memory: "1536M", Dirs: []string{filepath.Dir(b.bin), cmd.Dir},
	}
	stdio, wait, err := guest.Start(t.Context(), script)
	must(t, err)
	t.Cleanup(func() {
		if out, err := wait(); err != nil && !errors.Is(err, context.Canceled) {
			t.Errorf("%s\n%v", out, err)
		}
	})
	return stdio
}
