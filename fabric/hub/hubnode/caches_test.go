package hubnode

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/spoke"
	"github.com/spokefs/spokefs/fabric/spoke/spokenode"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/internal/testenv"
)

// cacheOnDisk returns the disk space of the cache files below a directory.
func cacheOnDisk(dir string) (n int64) {
	filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if st, err := os.Stat(path); err == nil && filepath.Base(filepath.Dir(path)) == "cache" {
			n += st.Sys().(*syscall.Stat_t).Blocks * 512
		}
		return nil
	})
	return n
}

// openConfigured opens a spoke beside the hub, with more lines of configuration, and attaches namespaces.
func (s *site) openConfigured(data, more string, namespaces ...string) (*spokenode.Node, error) {
	c, err := config.Parse("test", fmt.Appendf(nil, "[spoke]\ndata = %q\n%s\n", data, more))
	must(s.t, err)
	sp, err := spokenode.Open(*c.Spoke, func(ns string) spoke.Connector {
		served, err := s.hub.namespaces.Get(ns)
		must(s.t, err)
		return &inProcessConnector{engine: served.Engine, node: filepath.Base(data)}
	}, spokenode.Deps{Host: thisMachine})
	if err != nil {
		return nil, err
	}
	var portals []system.Portal
	for _, ns := range namespaces {
		must(s.t, sp.Attach(s.t.Context(), ns))
		portals = append(portals, system.Portal{Name: ns, Namespace: ns, Path: "/"})
	}
	sp.Show(portals)
	return sp, nil
}

func rootOf(t *testing.T, sp *spokenode.Node, portal string) fabric.FS {
	p, err := sp.Site.Portal(portal)
	must(t, err)
	return p.As(fabric.Root())
}

func TestOneCacheLimitForAllNamespaces(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	if testing.Short() {
		t.Skip("writes 75 MB")
	}
	s := newSite(t)
	namespaces := []string{"main", "two", "three"}
	for _, ns := range namespaces[1:] {
		must(t, s.hub.CreateNamespace(t.Context(), ns))
	}
	data := filepath.Join(s.dir, "spoke")
	sp, err := s.openConfigured(data, "cache = \"64MiB\"\njournal = \"16MiB\"", namespaces...)
	must(t, err)
	defer sp.Close(t.Context())
	content := noise(1, 25<<20)
	for _, ns := range namespaces {
		fs := rootOf(t, sp, ns)
		a, _, err := fs.Make(t.Context(), fs.Root(), "f", fabric.NodeSpec{Type: fabric.TypeFile, Mode: 0o644})
		must(t, err)
		f, err := fs.Open(t.Context(), a.Ino, fabric.OpenWrite)
		must(t, err)
		for off := 0; off < len(content); off += 1 << 20 {
			_, _, err := f.WriteAt(t.Context(), content[off:][:1<<20], int64(off))
			must(t, err)
		}
		must(t, f.Close(t.Context()))
		must(t, fs.Sync(t.Context(), a.Ino))
	}
	st, _ := cacheStatus(sp)
	if n := cacheOnDisk(data); n > 65<<20 || n < 56<<20 || st.Limit != 64<<20 {
		t.Errorf("%d bytes on disk; %+v", n, st)
	}
}

func TestCacheDirs(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	s := newSite(t)
	data, disk, broken := filepath.Join(s.dir, "spoke"), filepath.Join(s.dir, "disk"), filepath.Join(s.dir, "broken")
	must(t, os.WriteFile(broken, nil, 0o600))
	sp, err := s.openConfigured(data, "", "main")
	must(t, err)
	content := noise(1, 500_000)
	synced(t, rootOf(t, sp, "main"), "f", content)
	must(t, sp.Close(t.Context()))

	dirs := fmt.Sprintf("cache_dirs = [%q, %q]", broken, disk)
	sp, err = s.openConfigured(data, dirs, "main")
	must(t, err)
	defer sp.Close(t.Context())
	eventually(t, "the old cache has moved", func() bool { return cacheOnDisk(data) == 0 && cacheOnDisk(disk) > 500_000 })
	has(t, rootOf(t, sp, "main"), "f", content)
	st, disks := cacheStatus(sp)
	if st.Misses != 0 || len(disks) != 2 || disks[0].Error == "" || disks[1].Error != "" {
		t.Errorf("%+v, %+v", st, disks)
	}
	if _, err := s.openConfigured(filepath.Join(s.dir, "other"), dirs); err == nil || !strings.Contains(err.Error(), "already in use") {
		t.Errorf("a second node in the same cache directory: %v", err)
	}
}

func TestASpokeStartsOnAFullDisk(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	harness.Root(t)
	s := newSite(t)
	data := filepath.Join(s.dir, "spoke")
	must(t, os.Mkdir(data, 0o700))
	if err := syscall.Mount("tmpfs", data, "tmpfs", 0, "size=12m,mode=700"); err != nil {
		harness.Lacking(t, err)
	}
	defer syscall.Unmount(data, syscall.MNT_DETACH)
	content := noise(1, 6<<20)
	p, writer := s.join("writer")
	defer writer.Close(t.Context())
	synced(t, p.As(fabric.Root()), "f", content)
	for range 2 {
		sp, err := s.openConfigured(data, "", "main")
		must(t, err)
		has(t, rootOf(t, sp, "main"), "f", content)
		must(t, sp.Close(t.Context()))
		if err := os.WriteFile(filepath.Join(data, "other"), make([]byte, 12<<20), 0o600); err == nil {
			t.Fatal("the disk is not full")
		}
	}
}

func TestTheHubCacheSurvivesARestart(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	cfg := hubOn(t, "")
	cfg.Cache = &config.Size{Bytes: 64 << 20}
	content := noise(1, 500_000)
	o := operate(t, cfg)
	synced(t, o.cold(), "f", content)
	o.stop()
	for _, step := range []struct {
		size       int64
		fromBucket bool
	}{{64 << 20, true}, {64 << 20, false}, {0, true}} {
		cfg.Cache.Bytes = step.size
		o = operate(t, cfg)
		o.hub.awaitOwnLog(t, o.hub.main().Group) // which reads the end of its stream
		before := o.hub.Requests().Gets
		for range 2 { // the second read fills the cache
			has(t, o.cold(), "f", content)
		}
		gets := o.hub.Requests().Gets - before
		o.stop()
		if step.fromBucket != (gets > 0) || (cacheOnDisk(cfg.Data) > 0) != (step.size > 0) {
			t.Errorf("%+v: %d GETs, %d bytes cached", step, gets, cacheOnDisk(cfg.Data))
		}
	}
}

func cacheStatus(sp *spokenode.Node) (admin.Cache, []admin.CacheDisk) {
	var s admin.Status
	sp.Describe(&s)
	return s.Cache, s.CacheDisks
}
