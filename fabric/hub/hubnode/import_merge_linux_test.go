package hubnode

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/fsutil"
	"github.com/spokefs/spokefs/fabric/hub"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/mem"
)

func startMergingNAS(t *testing.T, files ...string) *nas {
	n := startNAS(t, files...)
	return n
}

func (n *nas) engine() *hub.Namespace {
	s, err := n.hub.namespaces.Get("main")
	must(n.t, err)
	return s.Engine
}

func (n *nas) snapshot(name string) {
	must(n.t, n.engine().TakeSnapshot(n.t.Context(), &namespace.TakeSnapshot{Name: name, Root: fabric.RootIno}, true))
}

func (n *nas) finish(force bool) error {
	return n.Import(n.t.Context(), admin.ImportRequest{Namespace: "main", Spec: n.spec, Finish: true, Force: force})
}

func TestAnImportEndsOnlyWhenNothingNeedsItsSource(t *testing.T) {
	n := startMergingNAS(t, "f", "g")
	refused := func(force bool, why string) {
		t.Helper()
		if err := n.finish(force); !errors.Is(err, fabric.Precondition) || !strings.Contains(err.Error(), why) {
			t.Fatalf("%v, want %q", err, why)
		}
	}
	n.run()
	refused(true, "/in/f")
	n.spec.Migrate = true
	n.run()
	refused(false, "last run")
	must(t, fsutil.ReplaceFile(t.Context(), n.root(t), "/in/g", strings.NewReader("mine")))
	n.put("g", "theirs")
	n.run()
	refused(false, `"g"`)
	must(t, os.Remove(n.dir+"g"))
	n.run()
	twin := admin.ImportRequest{Namespace: "main", Spec: namespace.ImportSpec{Bucket: n.spec.Bucket, Path: "twin/"}}
	must(t, n.Import(t.Context(), twin))
	eventually(t, "the second import ends", func() bool {
		all := n.engine().Imports()
		return !all[0].Active() && !all[1].Active()
	})
	refused(false, "main:/twin/f")
	must(t, errors.Join(fsutil.RemoveAll(t.Context(), n.root(t), "/twin"), n.root(t).Sync(t.Context(), fabric.RootIno)))
	must(t, errors.Join(n.finish(false), os.RemoveAll(n.dir)))
	n.reads(n.testNode, "f", "f")
	if err := n.finish(false); !errors.Is(err, fabric.NotExist) {
		t.Errorf("a second time: %v", err)
	}
}

func TestFsckNamesImportedFilesWhoseSourceHasChanged(t *testing.T) {
	n := startMergingNAS(t, "f", "g")
	n.run()
	n.snapshot("s")
	n.put("f", "new")
	found, err := n.Fsck(t.Context(), admin.Fsck{})
	if text := fmt.Sprint(found); len(found) != 2 || !strings.Contains(text, `"/in/f"`) || !strings.Contains(text, `"/.snapshot/s/in/f"`) {
		t.Errorf("%s: %v", text, err)
	}
	n.spec.Migrate = true
	if job, err := n.run(), n.finish(false); job.Unreadable != 1 || !strings.Contains(fmt.Sprint(err), "/.snapshot/s/in/f") {
		t.Errorf("%+v: %v", job, err)
	}
}

func TestAScheduledSnapshotDoesNotKeepAnImportFromEnding(t *testing.T) {
	n, ctx := startMergingNAS(t, "changed", "deleted", "weeded"), t.Context()
	n.run()
	must(t, n.engine().TakeSnapshot(ctx, &namespace.TakeSnapshot{Name: "hourly", Root: fabric.RootIno, Auto: true}, false))
	n.put("changed", "new")
	must(t, errors.Join(os.Remove(n.dir+"deleted"), fsutil.RemoveAll(ctx, n.root(t), "/in/weeded"), n.root(t).Sync(ctx, fabric.RootIno)))
	n.run()
	if found, err := n.Fsck(ctx, admin.Fsck{}); len(found) > 0 || err != nil {
		t.Errorf("fsck: %v, %v", found, err)
	}
	n.spec.Migrate = true
	if job := n.run(); job.Unreadable != 0 {
		t.Errorf("%+v", job)
	}
	n.run()
	must(t, errors.Join(n.finish(false), os.RemoveAll(n.dir)))
	must(t, fsutil.Restore(ctx, n.root(t), "hourly", "/in/weeded", "/in/weeded"))
	n.reads(n.testNode, "weeded", "weeded")
	if found, err := n.Fsck(ctx, admin.Fsck{}); len(found) > 0 || err != nil {
		t.Errorf("fsck after the end: %v, %v", found, err)
	}
}

func TestAnImportKeepsUsersChanges(t *testing.T) {
	n, ctx := startNAS(t, "f", "d/f"), t.Context()
	must(t, errors.Join(os.Symlink("f", n.dir+"link"), os.Symlink("f", n.dir+"d/link")))
	n.run()
	fs := n.root(t)
	_, err := fs.SetAttr(ctx, n.stat("f").Ino, fabric.SetAttr{Set: fabric.SetMode, Mode: 0o400})
	must(t, errors.Join(err, fsutil.RemoveAll(ctx, fs, "/in/d")))
	if job := n.run(); job.Added+job.Updated+job.Removed+job.Skipped != 0 {
		t.Errorf("without a change: %+v", job)
	}
	must(t, errors.Join(os.Link(n.dir+"f", n.dir+"../backup"), os.Chmod(n.dir+"d", 0o751), os.Chmod(n.dir+"d/f", 0o600)))
	if n.run(); n.stat("f").Mode != 0o400 || n.stat("d").Ino != 0 {
		t.Errorf("%+v, %+v", n.stat("f"), n.stat("d"))
	}
	n.put("d/new", "new")
	if job := n.run(); job.Added != 1 || n.stat("d").Mode != 0o751 {
		t.Errorf("%+v, %+v", job, n.stat("d"))
	}
	_, _, err = fs.Rename(ctx, fs.Root(), "in", fs.Root(), "old", 0)
	must(t, errors.Join(err, fs.Sync(ctx, fs.Root())))
	if job := n.run(); job.Added != 5 {
		t.Errorf("after a rename of the top: %+v", job)
	}
}

func TestAnImportPassesOverExcludedKeys(t *testing.T) {
	n := startNAS(t, "a.tmp", "d/b.tmp", "d/logs/f", "d/cache", "cache/f", "logs/f")
	exclude := func(patterns ...string) error {
		return n.Import(t.Context(), admin.ImportRequest{Namespace: "main", Spec: n.spec, Exclude: &patterns})
	}
	for _, pattern := range []string{"[", "", "./logs", "**/logs", n.spec.Bucket + "/logs"} {
		if err := exclude(pattern); !errors.Is(err, fabric.Invalid) {
			t.Errorf("the pattern %q: %v", pattern, err)
		}
	}
	must(t, exclude("*.tmp", "/logs", "cache/"))
	if job := n.run(); job.Bytes != int64(len("d/logs/f"+"d/cache")) || job.Skipped != 0 || n.stat("logs").Ino != 0 {
		t.Errorf("%+v", job)
	}
	must(t, exclude("d"))
	n.run()
	n.reads(n.testNode, "a.tmp", "a.tmp")
	n.reads(n.testNode, "d/cache", "d/cache")
}

func TestABucketsImportStartsOverWithoutItsTarget(t *testing.T) {
	n, ctx, bucket := startMergingNAS(t), t.Context(), &mem.Source{}
	n.spec.Bucket = "b"
	n.hub.sources.Use("b", bucket)
	bucket.Put("d/f", "one", time.Unix(1, 0))
	bucket.Put("g", "two", time.Unix(1, 0))
	n.run()
	fs := n.root(t)
	_, _, err := fs.Rename(ctx, fs.Root(), "in", fs.Root(), "old", 0)
	must(t, errors.Join(err, fs.Sync(ctx, fs.Root())))
	n.run()
	n.reads(n.testNode, "g", "two")
	must(t, errors.Join(fsutil.RemoveAll(ctx, fs, "/in/d"), fs.Sync(ctx, fs.Root())))
	if job := n.run(); job.Added != 0 {
		t.Errorf("a removed subdirectory has come back: %+v", job)
	}
}

func TestANewImportDoesNotRelyOnTheCopiesOfAnEndedOne(t *testing.T) {
	n, ctx := startMergingNAS(t, "f"), t.Context()
	fs := n.root(t)
	n.spec.Migrate = true
	n.run()
	must(t, errors.Join(n.finish(true), fsutil.RemoveAll(ctx, fs, "/in"), fs.Sync(ctx, fs.Root())))
	n.spec.Migrate = false
	n.run()
	n.snapshot("s")
	n.put("f", "new")
	if err := fsutil.Restore(ctx, fs, "s", "/in/f", "/in/f"); !errors.Is(err, storage.ErrChanged) {
		t.Errorf("a restore of what only garbage holds: %v", err)
	}
}

func TestAMissingSourceIsReportedWithItsFiles(t *testing.T) {
	n := startMergingNAS(t, "f", "d/g")
	n.run()
	n.spec = namespace.ImportSpec{Bucket: n.dir + "d", Path: "twin/"}
	must(t, n.Import(t.Context(), admin.ImportRequest{Namespace: "main", Spec: n.spec}))
	eventually(t, "the second import has its file", func() bool {
		_, err := fsutil.Lookup(t.Context(), n.root(t), "/twin/g")
		return err == nil
	})
	must(t, os.RemoveAll(n.spec.Bucket))
	found, err := n.Fsck(t.Context(), admin.Fsck{})
	if text := fmt.Sprint(found); !strings.Contains(text, `"/twin/g"`) || !strings.Contains(text, `"/in/d/g"`) {
		t.Errorf("%s: %v", text, err)
	}
	if err := n.finish(true); !strings.Contains(fmt.Sprint(err), "bring it back") {
		t.Error(err)
	}
}

func TestALinkAtTheSourceLosesNoWriteOfAnOpenFile(t *testing.T) {
	n, ctx := startMergingNAS(t, "f"), t.Context()
	n.run()
	f, err := n.root(t).Open(ctx, n.stat("f").Ino, fabric.OpenRead|fabric.OpenWrite)
	must(t, errors.Join(err, os.Link(n.dir+"f", n.dir+"../backup"), os.Chmod(n.dir+"f", 0o600)))
	if job := n.run(); job.Skipped != 0 || n.stat("f").Mode != 0o600 {
		t.Errorf("%+v, %+v", job, n.stat("f"))
	}
	_, _, err = f.WriteAt(ctx, []byte(" and mine"), 1)
	must(t, errors.Join(err, f.Sync(ctx), f.Close(ctx)))
	n.run()
	n.reads(n.testNode, "f", "f and mine")
}

func TestAnImportEndsWithABackupAndSeesThroughLinks(t *testing.T) {
	n, ctx := startMergingNAS(t, "f"), t.Context()
	alias := t.TempDir() + "/alias"
	must(t, os.Symlink(n.dir, alias))
	n.stop()
	n.cfg.Hub.ImportDirs = append(n.cfg.Hub.ImportDirs, alias)
	n.start(t)
	n.spec.Migrate = true
	n.run()
	n.run()
	must(t, n.Import(ctx, admin.ImportRequest{Namespace: "main", Spec: namespace.ImportSpec{Bucket: alias, Path: "twin/"}}))
	eventually(t, "the second import ends", func() bool {
		all := n.engine().Imports()
		return !all[0].Active() && !all[1].Active()
	})
	if err := n.finish(false); !strings.Contains(fmt.Sprint(err), "main:/twin/f") {
		t.Fatal(err)
	}
	must(t, errors.Join(fsutil.RemoveAll(ctx, n.root(t), "/twin"), n.root(t).Sync(ctx, fabric.RootIno)))
	before, err := n.ListBackups(ctx)
	must(t, errors.Join(err, n.finish(false)))
	if after, err := n.ListBackups(ctx); err != nil || slices.Equal(before, after) {
		t.Errorf("the backups are still %q: %v", after, err)
	}
}

func TestARestorePassesOverAFileThatItsSourceHasLost(t *testing.T) {
	n, ctx := startMergingNAS(t, "a", "d/f"), t.Context()
	n.run()
	n.snapshot("s")
	n.put("a", "new")
	n.run()
	must(t, fsutil.RemoveAll(ctx, n.root(t), "/in/d"))
	if err := fsutil.Restore(ctx, n.root(t), "s", "/in", "/in"); !errors.Is(err, fabric.Corrupt) || !strings.Contains(err.Error(), `"/in/a"`) {
		t.Error(err)
	}
	n.reads(n.testNode, "a", "new")
	n.reads(n.testNode, "d/f", "d/f")
}
