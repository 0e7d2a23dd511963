package hubnode

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/fsutil"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/internal/testenv"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/mem"
)

// exporting is a hub that may export "main" to a directory in Germany, beside its own.
type exporting struct {
	*testNode
	t       *testing.T
	request admin.ExportRequest
}

func startExporting(t *testing.T) *exporting {
	t.Parallel()
	x := &exporting{testNode: startSingle(t), t: t}
	x.stop()
	base := filepath.Dir(x.cfg.Hub.Data)
	x.cfg.Hub.Exports = []config.Export{{To: base, Labels: []string{"country=de"}}}
	x.request = admin.ExportRequest{Namespace: "main", Target: base + "/out", Every: new(time.Hour)}
	x.start(t)
	return x
}

// await returns the export once it is done, or has an error with these words.
func (x *exporting) await(words string) (job admin.Export) {
	x.t.Helper()
	eventually(x.t, "the export ends", func() bool {
		all, err := x.Exports(x.t.Context(), "main")
		must(x.t, err)
		job = all[0]
		return job.State == admin.ExportDone && time.Since(job.Finished) < time.Hour || words != "" && job.Error != ""
	})
	if !strings.Contains(job.Error, words) {
		x.t.Fatalf("%+v, want the error %q", job, words)
	}
	return job
}

func (x *exporting) run() admin.Export {
	x.t.Helper()
	must(x.t, second(x.StartExport(x.t.Context(), x.request)))
	return x.await("")
}

func (x *exporting) refuses(words string) {
	x.t.Helper()
	if _, err := x.StartExport(x.t.Context(), x.request); err == nil || !strings.Contains(err.Error(), words) {
		x.t.Fatalf("got %v, want %q", err, words)
	}
}

// passPeriod moves the end of the last run back by one period.
func (x *exporting) passPeriod() {
	exporter := x.main(x.t).Exporter
	must(x.t, exporter.Change(x.t.Context(), exporter.Records()[0].ID(), func(e *namespace.Export) error {
		e.Run++
		e.Finished -= fabric.Time(e.Every)
		return nil
	}))
}

func (x *exporting) has(name string) bool {
	_, err := os.Stat(filepath.Join(x.request.Target, name))
	return err == nil
}

func (x *exporting) counts() *admin.HubCounts { return x.status().Namespaces[0].Hub }

func TestAnExportsScheduleObeysResidency(t *testing.T) {
	testenv.Long(t)
	x := startExporting(t)
	x.run()
	synced(t, x.root(t), "new", []byte("x"))
	x.allowOnly(t, "fr")
	x.refuses("country de is not allowed")
	x.passPeriod()
	x.await("residency rule")
	if c := x.counts(); x.has("new") || c.FailingExports != 1 || !strings.Contains(c.ExportProblem, "residency") {
		t.Fatalf("under the rule: %+v", c)
	}
	x.allowOnly(t, "de")
	x.stop()
	x.start(t)
	if job := x.await(""); !x.has("new") || x.counts().FailingExports != 0 {
		t.Fatalf("after the rule has changed: %+v", job)
	}

	must(t, x.RemoveExport(t.Context(), x.request))
	eventually(t, "nothing is left at the hub", func() bool {
		snapshots, err := x.Snapshots(t.Context(), "main")
		must(t, err)
		scratch, _ := filepath.Glob(x.cfg.Hub.Data + "/namespaces/*/export-*")
		return len(snapshots)+len(scratch)+len(x.main(t).Exporter.Records()) == 0
	})
	for _, own := range []string{x.cfg.Hub.Data + "/ca", x.cfg.Hub.Bucket.Path, filepath.Dir(x.cfg.Hub.Data)} {
		x.request.Target = own
		x.refuses("the hub's own directory")
	}
}

func TestARestoredHubLeavesNewerExportsUntilItIsConfirmed(t *testing.T) {
	testenv.Long(t)
	x := startExporting(t)
	x.run()
	backup, err := x.Backup(t.Context())
	must(t, err)
	synced(t, x.root(t), "newer", []byte("x"))
	x.run()
	x.restore(t, backup)
	x.passPeriod()
	if x.await("hub confirm"); !x.has("newer") {
		t.Fatal("the only copy was removed")
	}
	must(t, x.Confirm(t.Context()))
	if x.await(""); x.has("newer") {
		t.Error("the export no longer knows its file")
	}
}

func (x *exporting) importFrom(src storage.Source) {
	x.hub.sources.Use("b", src)
	must(x.t, x.Import(x.t.Context(), admin.ImportRequest{Namespace: "main", Spec: namespace.ImportSpec{Bucket: "b"}}))
	eventually(x.t, "the import ends", func() bool { return !x.main(x.t).Engine.Imports()[0].Active() })
}

// brokenSource refuses all but its first listings.
type brokenSource struct {
	mem.Source
	listings atomic.Int64 // that still succeed
}

func (s *brokenSource) List(ctx context.Context, prefix, after string) ([]storage.SourceObject, bool, error) {
	if s.listings.Add(-1) < 0 {
		return nil, false, storage.ErrDenied
	}
	return s.Source.List(ctx, prefix, after)
}

func TestAFailingImportScheduleShowsInTheStatus(t *testing.T) {
	t.Parallel()
	h, src := startSingle(t), &brokenSource{}
	src.listings.Store(1) // that of the command
	h.hub.sources.Use("b", src)
	must(t, h.Import(t.Context(), admin.ImportRequest{Namespace: "main", Spec: namespace.ImportSpec{Bucket: "b"}, Every: new(time.Hour)}))
	eventually(t, "the status has it", func() bool { return h.status().Namespaces[0].Hub.ImportProblem == "s3://b/ to /: refused" })
}

func TestAnUnreadableFileKeepsOlderObjects(t *testing.T) {
	x, src := startExporting(t), &mem.Source{}
	src.Put("old", "x", time.Now())
	x.importFrom(src)
	x.run()
	src.Delete("old")
	src.Put("renamed", "x", time.Now())
	x.importFrom(src)
	src.Delete("renamed")
	if job := x.run(); job.Skipped != 1 || !x.has("old") || x.has("renamed") || x.counts().FailingExports != 1 {
		t.Errorf("%+v", job)
	}
	must(t, x.PauseExport(t.Context(), x.request))
	if c := x.counts(); c.FailingExports != 0 {
		t.Errorf("after a pause: %+v", c)
	}
}

// slowSource answers no read until it is released.
type slowSource struct {
	mem.Source
	asked, released chan struct{}
}

func (s *slowSource) Get(ctx context.Context, key, etag string, off int64, p []byte) error {
	s.asked <- struct{}{}
	select {
	case <-s.released:
		return s.Source.Get(ctx, key, etag, off, p)
	case <-ctx.Done():
		return ctx.Err()
	}
}

func TestAnExportThatIsDisturbedMidway(t *testing.T) {
	testenv.Long(t)
	x, ctx := startExporting(t), t.Context()
	src := &slowSource{asked: make(chan struct{}, 100), released: make(chan struct{})}
	src.Put("f", "x", time.Now())
	x.importFrom(src)
	job, err := x.StartExport(ctx, x.request)
	must(t, err)
	<-src.asked
	x.allowOnly(t, "fr")
	x.await("residency rule")
	x.allowOnly(t, "de")
	<-src.asked
	must(t, x.DropSnapshot(ctx, admin.Snapshot{Namespace: "main", Name: "export-" + job.ID}))
	close(src.released)
	x.await("")
	if left, err := os.ReadDir(x.request.Target); len(left) != 1 || !x.has("f") {
		t.Errorf("the target has %v: %v", left, err)
	}
}

// The spoke would publish the open file by itself only after its writer has paused for a second.
func TestAnExportWaitsForUnpublishedWrites(t *testing.T) {
	x, ctx := startExporting(t), t.Context()
	fs := x.root(t)
	f, err := fs.Open(ctx, synced(t, fs, "open", []byte("old")), fabric.OpenWrite)
	must(t, err)
	defer f.Close(ctx)
	_, _, err = f.WriteAt(ctx, []byte("not published"), 0)
	must(t, err)
	x.run()
	if got, err := os.ReadFile(filepath.Join(x.request.Target, "open")); string(got) != "not published" {
		t.Errorf("exported %q, %v", got, err)
	}
}

func TestAnExportIsNoWiderThanItsSource(t *testing.T) {
	x := startExporting(t)
	fs, ctx := x.root(t), t.Context()
	must(t, fsutil.MkdirAll(ctx, fs, "/home/project/d"))
	must(t, fsutil.ReplaceFile(ctx, fs, "/home/project/notes", strings.NewReader("notes")))
	must(t, os.Mkdir(x.request.Target, 0o755))
	x.request.Path = "/home/project"
	home, err := fsutil.Lookup(ctx, fs, "/home")
	must(t, err)
	for _, c := range []struct{ home, dir, file os.FileMode }{{0o755, 0o755, 0o644}, {0o700, 0o700, 0o600}} {
		must(t, second(fs.SetAttr(ctx, home.Ino, fabric.SetAttr{Set: fabric.SetMode, Mode: uint16(c.home)})))
		x.run()
		for name, want := range map[string]os.FileMode{".": 0o755, "d": c.dir, "notes": c.file} {
			info, err := os.Stat(filepath.Join(x.request.Target, name))
			must(t, err)
			if info.Mode().Perm() != want {
				t.Errorf("below a home of mode %o, %s has %o, want %o", c.home, name, info.Mode().Perm(), want)
			}
		}
	}
}
