package scale

import (
	"bytes"
	"context"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/internal/randperm"
	"github.com/spokefs/spokefs/protocols/fuse"
)

// largeNamespace is a real hub with many files.
type largeNamespace struct {
	*harness.World
	t     *testing.T
	files int
}

// A real hub stores many files, restarts, is restored from a backup, and shows them to a node as a snapshot.
// SPOKEFS_FILES sets how many, and SPOKEFS_PACKED_EVERY that only one in so many is not inline.
func TestLargeNamespace(t *testing.T) {
	harness.OnlyByTarget(t, "namespace", "it measures, and takes long")
	if err := fuse.Available(); err != nil {
		harness.Lacking(t, err)
	}
	w := largeNamespace{harness.Open(t, harness.Spec{Lease: time.Minute}), t, setting("SPOKEFS_FILES", 20_000_000)}
	hub, ctx := w.Hub, t.Context()
	w.step(fmt.Sprint("creating ", w.files, " files"), hub, func() {
		w.withClient(func(c *client) error { return c.fill(ctx, w.files, setting("SPOKEFS_PACKED_EVERY", 1)) })
	})
	for _, which := range []string{"first backup", "next backup"} {
		w.step(which, hub, func() {
			_, err := hub.Admin.Backup(ctx)
			must(t, err)
		})
	}
	must(t, hub.Stop())
	t.Logf("state on disk: %d MiB", (diskUse(hub.Data())-diskUse(filepath.Join(hub.Data(), "bucket")))>>20)
	w.step("restart", hub, func() { must(t, hub.Start(ctx)) })
	w.lookUp()
	w.restore()
	w.lookUp()
	w.step("catalogue", hub, func() {
		must(t, hub.Admin.TakeSnapshot(ctx, admin.Snapshot{Namespace: "main", Name: "v1", Path: "/"}))
		must(t, hub.Admin.SetPortal(ctx, system.Portal{Name: "set", Namespace: "main", Path: "/" + setName(0), Snapshot: "v1"}))
		for tick := time.Tick(100 * time.Millisecond); !hub.Logged("catalogue written"); <-tick { // which may take an hour
			if !hub.Running() || hub.Logged("cannot write a portal's catalogue") {
				t.Fatal("the hub has not written the catalogue")
			}
		}
	})
	w.serve()
}

// step logs what some work costs a node, which the work may start.
func (w largeNamespace) step(what string, n *harness.Node, work func()) {
	var before time.Duration
	if n.Running() {
		before, _ = usage(w.t, n.PID())
	}
	began := time.Now()
	work()
	cpu, resident := usage(w.t, n.PID())
	w.t.Helper()
	w.t.Logf("%-32s %8.2f s, CPU %8.2f s, then %d MiB resident", what, time.Since(began).Seconds(), (cpu - before).Seconds(), resident>>20)
}

// lookUp asks the hub for random paths, one at a time.
func (w largeNamespace) lookUp() {
	waits := make([]time.Duration, min(w.files/10, 2000))
	w.step(fmt.Sprint(len(waits), " lookups"), w.Hub, func() {
		w.withClient(func(c *client) error {
			for i := range waits {
				file := rand.IntN(w.files)
				began, path := time.Now(), setName(file)+"/"+samplePath(file)
				_, found, err := c.conn.Lookup(w.t.Context(), fabric.RootIno, strings.Split(path, "/"), 0)
				isSample := func(f namespace.Found) bool { return f.Name == filepath.Base(path) && f.Inode.Size == sampleSize }
				if err != nil || !slices.ContainsFunc(found, isSample) {
					return fmt.Errorf("%s: %+v, %v", path, found, err)
				}
				waits[i] = time.Since(began)
			}
			return nil
		})
	})
	slices.Sort(waits)
	w.t.Logf("a lookup takes %v (p50) and %v (p99)", waits[len(waits)/2], waits[len(waits)*99/100])
}

// restore leaves the hub nothing but its bucket.
func (w largeNamespace) restore() {
	t, hub := w.t, w.Hub
	must(t, hub.Stop())
	entries, err := os.ReadDir(hub.Data())
	must(t, err)
	for _, e := range entries {
		if e.Name() != "bucket" {
			must(t, os.RemoveAll(filepath.Join(hub.Data(), e.Name())))
		}
	}
	began := time.Now()
	if out, err := w.Spokefs("hub", "restore", hub.Data()+".toml"); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	t.Logf("restore: %.2f s", time.Since(began).Seconds())
	w.step("start after the restore", hub, func() { must(t, hub.Start(t.Context())) })
}

// maxListed limits the files that are listed, because the kernel keeps over a kilobyte for each.
const maxListed = 1_300_000

// serve lists and reads the snapshot at a distant node with default settings.
func (w largeNamespace) serve() {
	t, ctx := w.t, w.t.Context()
	disk := t.TempDir()
	listed := min(w.files, maxListed)
	for i := range listed {
		if i%filesPerClass == 0 {
			must(t, os.Mkdir(filepath.Join(disk, filepath.Dir(samplePath(i))), 0o755))
		}
		must(t, os.WriteFile(filepath.Join(disk, samplePath(i)), nil, 0o644))
	}
	slow, _ := w.listCold(25, listed)
	must(t, slow.Stop())
	node, mount := w.listCold(1000, listed)
	list := func(what, dir string) {
		cpu := cpuTime()
		w.step(what, node, func() { must(t, listFiles(dir, listed)) })
		t.Logf("the lister's own CPU time: %.2f s", (cpuTime() - cpu).Seconds())
	}
	list("warm listing", mount)
	list("listing of the local disk", disk)
	w.step("reading until the order is known", node, func() { w.readUntilKnown(ctx, node, mount) })
	t.Log("the mount has no-open:", node.Logged("has turned to no-open"))
}

// listCold mounts the snapshot at a new node behind a link of so many Mbit/s, and lists some files.
func (w largeNamespace) listCold(mbit, files int) (node *harness.Node, mount string) {
	t, ctx := w.t, w.t.Context()
	node, err := w.Join(ctx, fmt.Sprint("node", mbit), harness.Spec{Wan: fmt.Sprintf("60ms,%dmbit", mbit)})
	must(t, err)
	mount = filepath.Join(w.Dir, fmt.Sprint("mnt", mbit))
	w.step(fmt.Sprintf("cold listing at %d Mbit/s", mbit), node, func() {
		must(t, node.Admin.Mount(ctx, admin.Mount{Portal: "set", Dir: mount, ReadOnly: true}))
		must(t, listFiles(mount, files))
	})
	status, err := node.Admin.Status(ctx)
	must(t, err)
	t.Logf("%d files were listed, and %d MiB fetched, for which the link needs %.2f s",
		files, status.Wan.Stored>>20, float64(status.Wan.Stored)*8/1e6/float64(mbit))
	return node, mount
}

// listFiles walks a tree in sorted order, as ImageFolder does, until it has seen some files.
func listFiles(dir string, files int) error {
	err := filepath.WalkDir(dir, func(_ string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			if files--; files == 0 {
				return fs.SkipAll
			}
		}
		return err
	})
	if err == nil && files > 0 {
		err = fmt.Errorf("%s lacks %d files", dir, files)
	}
	return err
}

// readUntilKnown reads batches in the order of PyTorch's DistributedSampler, until the node has inferred that order.
func (w largeNamespace) readUntilKnown(ctx context.Context, node *harness.Node, mount string) {
	files := min(w.files, filesPerSet)
	var reports []admin.PrefetchReport
	known := func() bool {
		var err error
		reports, err = node.Admin.Jobs(ctx)
		must(w.t, err)
		for _, job := range reports[0].Jobs {
			if job.Files == files && strings.Contains(job.Pattern, "seed") {
				w.t.Logf("after %d opens: %s", job.Opens, job.Pattern)
				return true
			}
		}
		return false
	}
	order := randperm.Perm(0, files)
	for batch := range slices.Chunk(order[:min(len(order), 50_000)], 8) {
		var loaders errgroup.Group
		for _, i := range batch {
			loaders.Go(func() error {
				got, err := os.ReadFile(filepath.Join(mount, samplePath(int(i))))
				if err == nil && !bytes.Equal(got, sample(int(i))) {
					err = fmt.Errorf("sample %d is %q", i, got)
				}
				return err
			})
		}
		must(w.t, loaders.Wait())
		if known() {
			return
		}
	}
	harness.Eventually(w.t, "the search ends", func() error {
		if !known() {
			return fmt.Errorf("%+v", reports)
		}
		return nil
	})
}
