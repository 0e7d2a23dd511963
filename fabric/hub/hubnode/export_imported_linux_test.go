package hubnode

import (
	"context"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/internal/testenv"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/mem"
	"github.com/spokefs/spokefs/storage/plain"
)

// archive is a plain.Store in memory for small objects. It ignores conditions.
type archive struct {
	mem.Source
	metadata sync.Map
}

func (a *archive) Describe(ctx context.Context, key string) (plain.Object, error) {
	page, _, _ := a.List(ctx, key, "")
	if len(page) == 0 || page[0].Key != key {
		return plain.Object{}, storage.ErrNotExist
	}
	metadata, _ := a.metadata.Load(key)
	return plain.Object{SourceObject: page[0], Metadata: metadata.(map[string]string)}, nil
}

func (a *archive) Put(_ context.Context, h plain.Header, body []byte) error {
	a.metadata.Store(h.Key, h.Metadata)
	a.Source.Put(h.Key, string(body), time.Now())
	return nil
}

func (a *archive) Begin(context.Context, plain.Header) (plain.Upload, error) {
	return nil, storage.ErrInvalid
}

func (a *archive) Remove(_ context.Context, key, _ string) error {
	a.Delete(key)
	return nil
}

func TestAnExportKeepsTheObjectsOfImportedFiles(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	for name, c := range map[string]struct {
		namespace string
		every     time.Duration
		kept      int64
	}{"once": {"main", 0, 3}, "into another namespace": {"other", 0, 3}, "with a schedule": {"main", time.Hour, 1}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ctx, store := t.Context(), &archive{}
			x := &exporting{testNode: startSingle(t), t: t}
			x.request = admin.ExportRequest{Namespace: "main", Path: "/results", Target: "s3://b/out"}
			x.stop()
			x.adjust = func(d *Deps) {
				d.OpenSource = func(context.Context, config.Source) (storage.Source, error) { return store, nil }
				d.OpenTarget = func(context.Context, config.Bucket) (plain.Store, error) { return store, nil }
			}
			x.start(t)
			must(t, x.CreateNamespace(ctx, "other"))
			fs := x.root(t)
			results := makeDir(t, fs, fs.Root(), "results")
			for _, name := range []string{"moved", "removed", "changed"} {
				write(t, fs, results, name, []byte(name))
			}
			x.run()
			for _, name := range []string{"moved", "removed", "changed"} {
				must(t, second(fs.Remove(ctx, results, name, fabric.RemoveFile, fabric.Cond{})))
			}
			write(t, fs, results, "changed", []byte("new content"))
			rescued := makeDir(t, fs, fs.Root(), "rescued")
			importAll := func(migrate bool) {
				spec := namespace.ImportSpec{Bucket: "b", Prefix: "out/", Path: "rescued/", Migrate: migrate}
				must(t, x.Import(ctx, admin.ImportRequest{Namespace: c.namespace, Spec: spec, Every: &c.every}))
				engine, err := x.hub.Engine(c.namespace)
				must(t, err)
				eventually(t, "the import ends", func() bool { return !engine.Imports()[0].Active() })
			}
			importAll(false)
			if c.namespace == "main" {
				_, _, err := fs.Rename(ctx, rescued, "moved", fs.Root(), "back", 0)
				must(t, err)
			}
			if job := x.run(); job.Skipped != c.kept || !strings.Contains(job.Notes[0], "--migrate") {
				t.Fatalf("want %d objects kept: %+v", c.kept, job)
			}
			if c.namespace == "main" {
				has(t, fs, "back", []byte("moved"))
			}
			importAll(true)
			if job := x.run(); job.Skipped != 0 || job.Sent+job.Removed != c.kept {
				t.Errorf("after the migration: %+v", job)
			}
		})
	}
}
