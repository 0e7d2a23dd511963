package hubnode

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sort"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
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

// awaitImport waits until the one import of "main" is done or has failed.
func (s *site) awaitImport() namespace.Import {
	for ; ; time.Sleep(10 * time.Millisecond) {
		if job := s.hub.main().Engine.Imports()[0]; !job.Active() || job.Error != "" {
			return job
		}
	}
}

func (s *site) runImport(spec namespace.ImportSpec) namespace.Import {
	s.t.Helper()
	if err := s.hub.main().Engine.StartImport(s.t.Context(), spec); err != nil {
		s.t.Fatal(err)
	}
	return s.awaitImport()
}

// checkedBlobs runs fsck, and gives the number of blobs in packs.
func (s *site) checkedBlobs() (n int) {
	s.t.Helper()
	v, done := s.hub.main().State.View()
	defer done()
	for _, p := range namespace.Check(v) {
		s.t.Errorf("fsck: %+v", p)
	}
	for range namespace.Index(v) {
		n++
	}
	return n
}

// TestMigratedContentIsLikeAnyOther: bytes that a spoke has written before are not stored again, and the
// collector tells what is alive before the migration and after.
func TestMigratedContentIsLikeAnyOther(t *testing.T) {
	t.Parallel()
	s, src := newSite(t), &mem.Source{}
	s.hub.sources.Use("b", src)
	portal, _ := s.join("here")
	fs, body := portal.As(fabric.Root()), noise(1, 9<<20) // more than one GET
	if err := fs.Sync(t.Context(), write(t, fs, fs.Root(), "written", body)); err != nil {
		t.Fatal(err)
	}
	src.Put("copy", string(body), time.Now())
	src.Put("twin1", "new", time.Now())
	src.Put("twin2", "new", time.Now())
	before, garbage := s.checkedBlobs(), s.hub.main().Collector
	alive := func() (bytes int64) {
		r, err := garbage.Report(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		for _, p := range r.Packs {
			bytes += p.Live
		}
		return bytes
	}
	s.runImport(namespace.ImportSpec{Bucket: "b"})
	was := alive()
	if err := garbage.Collect(t.Context()); err != nil || s.checkedBlobs() != before {
		t.Fatalf("%d blobs, then %d: %v", before, s.checkedBlobs(), err)
	}
	job := s.runImport(namespace.ImportSpec{Bucket: "b", Migrate: true})
	if added := s.checkedBlobs() - before; job.Migrated != 3 || added != 2 || alive() <= was {
		t.Errorf("%d blobs are new, want a chunk and a node of the twins; %d bytes alive, then %d: %+v", added, was, alive(), job)
	}
	src.Delete("copy")
	if !bytes.Equal(read(t, fs, fs.Root(), "copy"), body) {
		t.Error("the migrated file differs")
	}
}

// generated answers ListObjectsV2 for a bucket of so many objects, a thousand to a directory.
type generated struct {
	objects int
	stall   atomic.Bool   // the second half of the listing is not answered
	stalled chan struct{} // says that it was asked for; room for one
	early   atomic.Int64  // pages of the first half that were asked for
}

func (g *generated) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	key := func(i int) string { return fmt.Sprintf("train/class-%05d/image-%08d.jpg", i/1000, i) }
	after := r.URL.Query().Get("start-after")
	from := sort.Search(g.objects, func(i int) bool { return key(i) > after })
	if from < g.objects/2 {
		g.early.Add(1)
	} else if g.stall.Load() {
		select {
		case g.stalled <- struct{}{}:
		default:
		}
		<-r.Context().Done()
		return
	}
	to := min(from+1000, g.objects)
	fmt.Fprintf(w, "<ListBucketResult><IsTruncated>%t</IsTruncated><NextContinuationToken>t</NextContinuationToken>", to < g.objects)
	for i := from; i < to; i++ {
		fmt.Fprintf(w, `<Contents><Key>%s</Key><LastModified>2024-01-02T03:04:05Z</LastModified><ETag>"%032x"</ETag><Size>110000</Size></Contents>`, key(i), i)
	}
	fmt.Fprint(w, "</ListBucketResult>")
}

// TestImportGoesOnAfterARestart stops the hub in the middle of a listing. The listing is generated; the S3
// client, Raft and Pebble are real. SPOKEFS_OBJECTS says how long it is.
func TestImportGoesOnAfterARestart(t *testing.T) {
	testenv.Long(t)
	objects, _ := strconv.Atoi(os.Getenv("SPOKEFS_OBJECTS"))
	g := &generated{objects: max(objects, 2500), stalled: make(chan struct{}, 1)}
	g.stall.Store(true)
	server := httptest.NewServer(g)
	t.Cleanup(server.Close)
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	s := &site{t: t, dir: t.TempDir()}
	secret := filepath.Join(s.dir, "secret")
	must(os.WriteFile(secret, []byte("access\nsecret\n"), 0o600))
	c, err := config.Parse("test", fmt.Appendf(nil, "[hub]\ndata = %q\nlease = \"5s\"\n[[hub.source]]\nbucket = \"data\"\nendpoint = %q\ncredentials = %q\n",
		filepath.Join(s.dir, "hub"), server.URL, secret))
	must(err)
	open := func() {
		s.hub, err = Open(t.Context(), *c.Hub, Deps{Host: thisMachine})
		must(err)
	}
	open()
	t.Cleanup(func() { must(s.hub.Close()) })
	must(s.hub.CreateNamespace(t.Context(), "main"))

	spec, began := namespace.ImportSpec{Bucket: "data"}, cpuTime()
	must(s.hub.main().Engine.StartImport(t.Context(), spec))
	<-g.stalled
	must(s.hub.Close())
	g.stall.Store(false)
	g.early.Store(0)
	open()
	if job := s.awaitImport(); job.Listed != int64(g.objects) || job.Added != job.Listed || g.early.Load() != 0 {
		t.Fatalf("%d pages were listed again: %+v", g.early.Load(), job)
	}
	first := cpuTime()
	if job := s.runImport(spec); job.Listed != int64(g.objects) || job.Added+job.Updated+job.Removed+job.Skipped != 0 {
		t.Errorf("the second run: %+v", job)
	}
	t.Logf("%d objects: %v of CPU, and %v to find that none has changed", g.objects, first-began, cpuTime()-first)
	s.checkedBlobs()
}

// cpuTime is this process's so far.
func cpuTime() time.Duration {
	var u syscall.Rusage
	syscall.Getrusage(syscall.RUSAGE_SELF, &u) // fails only for a wrong argument
	return time.Duration(u.Utime.Nano() + u.Stime.Nano()).Round(time.Millisecond)
}

// A migration waits while the source's token is expired, and then copies all but the archived object. A spoke that
// reads that object is told why it cannot.
func TestImportWithExpiredTokenAndArchivedObject(t *testing.T) {
	t.Parallel()
	var expired atomic.Bool
	expired.Store(true)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		const object = `<Contents><Key>%s</Key><LastModified>2024-01-02T03:04:05Z</LastModified><ETag>"e"</ETag><Size>1</Size><StorageClass>%s</StorageClass></Contents>`
		switch {
		case r.URL.Query().Has("list-type"):
			fmt.Fprintf(w, "<ListBucketResult><IsTruncated>false</IsTruncated>"+object+object+"</ListBucketResult>", "cold", "GLACIER", "warm", "STANDARD")
		case expired.Load():
			http.Error(w, "<Error><Code>ExpiredToken</Code></Error>", http.StatusBadRequest)
		case r.URL.Path == "/data/cold":
			http.Error(w, "<Error><Code>InvalidObjectState</Code></Error>", http.StatusForbidden)
		default:
			w.Header().Set("ETag", `"e"`)
			fmt.Fprint(w, "x")
		}
	}))
	t.Cleanup(server.Close)
	h, ctx := startSingle(t), t.Context()
	h.stop()
	h.cfg.Hub.Sources = []config.Source{{Bucket: "data", Endpoint: server.URL, Anonymous: true}}
	h.start(t)
	run := func(until func(job *namespace.Import) bool) (job namespace.Import) {
		must(t, h.Import(ctx, admin.ImportRequest{Namespace: "main", Spec: namespace.ImportSpec{Bucket: "data", Migrate: true}}))
		eventually(t, "the import stops", func() bool {
			all, err := h.Imports(ctx, "main")
			must(t, err)
			job = all[0]
			return !job.Active() || until(&job)
		})
		return job
	}
	if job := run(func(job *namespace.Import) bool { return job.Error != "" }); !job.Active() || job.Unreadable > 0 || !strings.Contains(job.Error, "renew") {
		t.Fatalf("with an expired token: %+v", job)
	}
	expired.Store(false)
	if job := run(func(*namespace.Import) bool { return false }); job.Migrated != 1 || job.Unreadable != 1 || job.Archived != 1 {
		t.Errorf("after the renewal: %+v", job)
	}
	s := h.west(t)
	s.start(t)
	if err := fsutil.ReadFile(ctx, s.root(t), "/cold", io.Discard); !errors.Is(err, storage.ErrArchived) || errors.Is(err, fabric.Denied) {
		t.Errorf("reading the archived object: %v", err)
	}
}
