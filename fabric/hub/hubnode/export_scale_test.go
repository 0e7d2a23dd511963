package hubnode

import (
	"context"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/plain"
)

// emptyObjects is a plain.Store in memory for objects without content. It ignores prefixes and conditions.
type emptyObjects struct {
	plain.Store
	mu       sync.Mutex // guards the fields below
	metadata map[string]map[string]string
	sorted   []string     // nil after a change
	requests atomic.Int64 // other than listings
}

func emptyObject(key string) storage.SourceObject {
	return storage.SourceObject{Key: key, ETag: "e", Modified: time.Unix(1, 0)}
}

func (s *emptyObjects) List(_ context.Context, _, after string) (page []storage.SourceObject, more bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.sorted == nil {
		s.sorted = slices.Sorted(maps.Keys(s.metadata))
	}
	from, _ := slices.BinarySearch(s.sorted, after+"\x00")
	for _, key := range s.sorted[from:min(from+1000, len(s.sorted))] {
		page = append(page, emptyObject(key))
	}
	return page, from+len(page) < len(s.sorted), nil
}

func (s *emptyObjects) Describe(_ context.Context, key string) (plain.Object, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.requests.Add(1)
	if m, ok := s.metadata[key]; ok {
		return plain.Object{SourceObject: emptyObject(key), Metadata: m}, nil
	}
	return plain.Object{}, storage.ErrNotExist
}

func (s *emptyObjects) Put(_ context.Context, h plain.Header, _ []byte) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.requests.Add(1)
	s.metadata[h.Key] = h.Metadata
	s.sorted = nil
	return nil
}

// TestExportOfManyFiles crosses the pages of listings, directories and tables. SPOKEFS_OBJECTS says how many files it has.
func TestExportOfManyFiles(t *testing.T) {
	files, _ := strconv.Atoi(os.Getenv("SPOKEFS_OBJECTS"))
	files = max(files, 2500)
	from, to := &emptyObjects{metadata: map[string]map[string]string{}}, &emptyObjects{metadata: map[string]map[string]string{}}
	private := map[string]string{"mode": "0104700"}
	for i := range files {
		from.metadata[fmt.Sprintf("class-%05d/image-%08d.jpg", i/2000, i)] = private
	}
	deps, ctx := Deps{Host: thisMachine}, t.Context()
	deps.OpenSource = func(context.Context, config.Source) (storage.Source, error) { return from, nil }
	deps.OpenTarget = func(context.Context, config.Bucket) (plain.Store, error) { return to, nil }
	h, err := Open(ctx, hubOn(t, "path = %q", t.TempDir()), deps)
	must(t, err)
	t.Cleanup(func() { must(t, h.Close()) })
	must(t, h.CreateNamespace(ctx, "main"))
	must(t, h.admin().Import(ctx, admin.ImportRequest{Namespace: "main", Spec: namespace.ImportSpec{Bucket: "from"}, Metadata: new(true)}))
	(&site{t: t, hub: h}).awaitImport()

	for _, sent := range []int{files, 0} {
		began := cpuTime()
		to.requests.Store(0)
		job, err := h.admin().StartExport(ctx, admin.ExportRequest{Namespace: "main", Target: "s3://to"})
		must(t, err)
		eventually(t, "the export ends", func() bool {
			all, err := h.admin().Exports(ctx, "main")
			must(t, err)
			job = all[0]
			return job.State == admin.ExportDone || job.Error != ""
		})
		if job.Files != int64(files) || job.Sent != int64(sent) || sent == 0 && to.requests.Load() > 0 {
			t.Fatalf("%+v after %d requests", job, to.requests.Load())
		}
		t.Logf("%d of %d files sent: %v of CPU", sent, files, cpuTime()-began)
	}
	to.mu.Lock()
	defer to.mu.Unlock()
	for key := range from.metadata {
		if mode := to.metadata[key]["mode"]; mode != "0100700" {
			t.Fatalf("%s has mode %q", key, mode)
		}
	}
}
