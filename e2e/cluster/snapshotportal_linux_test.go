package cluster

import (
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/protocols/fuse"
)

// snapshotWorld has files in /set, and the read-only portals "set" for a snapshot of them and "live" for the live tree.
type snapshotWorld struct {
	*harness.World
	tb testing.TB
}

var snapshotV1 = admin.Snapshot{Namespace: "main", Name: "v1", Path: "/set"}

func (w snapshotWorld) must(err error) {
	w.tb.Helper()
	if err != nil {
		w.tb.Fatal(err)
	}
}

func (w snapshotWorld) fill(dir string, files, size int) {
	content := make([]byte, size)
	for i := range files {
		if i%1000 == 0 {
			w.must(os.MkdirAll(filepath.Dir(filepath.Join(dir, sampleName(i))), 0o755))
		}
		rand.NewChaCha8([32]byte{byte(i), byte(i >> 8), byte(i >> 16)}).Read(content)
		w.must(os.WriteFile(filepath.Join(dir, sampleName(i)), content, 0o644))
	}
}

func sampleName(i int) string { return fmt.Sprintf("n%08d/n%08d_%d.JPEG", i/1000, i/1000, i) }

func openSnapshotWorld(tb testing.TB, files, size int) snapshotWorld {
	if err := fuse.Available(); err != nil {
		harness.Lacking(tb, err)
	}
	w, ctx := snapshotWorld{harness.Open(tb, harness.Spec{}), tb}, tb.Context()
	w.fill(filepath.Join(w.mount(w.Hub, admin.Mount{Portal: "main"}), "set"), files, size)
	w.must(w.Hub.Admin.TakeSnapshot(ctx, snapshotV1))
	w.must(w.Hub.Admin.SetPortal(ctx, system.Portal{Name: "live", Namespace: "main", Path: "/set", ReadOnly: true}))
	w.must(w.Hub.Admin.SetPortal(ctx, system.Portal{Name: "set", Namespace: "main", Path: "/set", Snapshot: "v1"}))
	harness.Eventually(tb, "the hub writes the catalogue", func() error {
		log, err := os.ReadFile(w.Hub.Data() + ".log")
		if err == nil && !strings.Contains(string(log), "catalogue written") {
			err = errors.New("it has not logged that")
		}
		return err
	})
	return w
}

func (w snapshotWorld) mount(n *harness.Node, m admin.Mount) (dir string) {
	m.Dir = filepath.Join(w.Dir, fmt.Sprint("mnt-", rand.Uint32()))
	w.must(n.Admin.Mount(w.tb.Context(), m))
	return m.Dir
}

// What the kernel has cached of a snapshot does not expire, so only an invalidation can end its use.
func TestTheKernelLetsGoOfARemovedSnapshot(t *testing.T) {
	if testing.Short() {
		t.Skip("starts processes")
	}
	w := openSnapshotWorld(t, 3, 20_000)
	node, err := w.Join(t.Context(), "node", harness.Spec{})
	must(t, err)
	uses := map[string]func() error{}
	for _, noOpen := range []bool{false, true} {
		dir := w.mount(node, admin.Mount{Portal: "set", NoOpen: noOpen})
		f, err := os.Open(filepath.Join(dir, sampleName(0)))
		must(t, err)
		defer f.Close()
		for name, use := range map[string]func() error{
			"read": func() error { _, err := f.ReadAt(make([]byte, 20_000), 0); return err },
			"open": func() error { _, err := os.ReadFile(filepath.Join(dir, sampleName(1))); return err },
			"stat": func() error { _, err := os.Stat(filepath.Join(dir, sampleName(2))); return err },
			"list": func() error {
				entries, err := os.ReadDir(filepath.Dir(f.Name()))
				if err == nil && len(entries) != 3 {
					t.Errorf("listed %v", entries)
				}
				return err
			},
		} {
			must(t, errors.Join(use(), use()))
			uses[fmt.Sprint(name, " with no-open ", noOpen)] = use
		}
		if !noOpen {
			must(t, os.WriteFile(filepath.Join(dir, ".spokefs/plans/job.json"), fmt.Appendf(nil, `{"job":"j","files":[%q]}`, sampleName(2)), 0o644))
		}
	}
	must(t, w.Hub.Admin.DropSnapshot(t.Context(), snapshotV1))
	for name, use := range uses {
		harness.Eventually(t, name+" fails", func() error {
			if use() == nil {
				return errors.New("it still works")
			}
			return nil
		})
	}
}

// BenchmarkSnapshotPortal compares a mount of a snapshot with one of the live tree and with the local disk. Run it with
// -benchtime 1x. Ratios to the disk are of speed, so more is better.
func BenchmarkSnapshotPortal(b *testing.B) {
	const files, size = 20_000, 1000
	w := openSnapshotWorld(b, files, size)
	disk := b.TempDir()
	w.fill(disk, files, size)
	list := func(dir string) {
		w.must(filepath.WalkDir(dir, func(_ string, _ fs.DirEntry, err error) error { return err }))
	}
	read := func(dir string) {
		for _, i := range rand.Perm(files) {
			_, err := os.ReadFile(filepath.Join(dir, sampleName(i)))
			w.must(err)
		}
	}
	seconds := func(tries int, work func(string), dir string) float64 {
		best := time.Hour
		for range tries {
			began := time.Now()
			work(dir)
			best = min(best, time.Since(began))
		}
		return best.Seconds()
	}
	for _, portal := range []string{"live", "set"} {
		node, err := w.Join(b.Context(), "for-"+portal, harness.Spec{Wan: "60ms,1gbit"})
		w.must(err)
		dir := w.mount(node, admin.Mount{Portal: portal})
		b.ReportMetric(seconds(1, list, dir), portal+"-cold-list-s")
		b.ReportMetric(seconds(3, list, disk)/seconds(3, list, dir), portal+"-warm-list/disk")
		if portal == "set" { // a shuffled first read of the live tree takes a round trip for each inline file
			b.ReportMetric(seconds(3, read, disk)/seconds(3, read, dir), "set-hot-read/disk")
			b.ReportMetric(seconds(3, read, disk)/seconds(3, read, w.mount(node, admin.Mount{Portal: portal, NoOpen: true})), "set-no-open-hot-read/disk")
		}
	}
}
