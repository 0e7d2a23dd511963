package compat

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/spokefs/spokefs/cmd/spokefs/node"
	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/feature"
)

// TestUpgrade opens the stores that released binaries wrote with make-store.sh, restores their backups, and promotes
// their standbys.
func TestUpgrade(t *testing.T) {
	paths, _ := filepath.Glob("testdata/store-*.tar.zst")
	if len(paths) == 0 {
		t.Fatal("no store is recorded")
	}
	// The subtests mostly wait for leases and for dead hubs to answer, so more of them overlap than t.Parallel allows.
	var all sync.WaitGroup
	defer all.Wait()
	slots := make(chan struct{}, 16) // each subtest takes about 50 MB
	for _, p := range paths {
		a := archive(p)
		run := func(name string, test func(*store)) {
			slots <- struct{}{}
			all.Go(func() {
				defer func() { <-slots }()
				t.Run(a.name()+"/"+name, func(t *testing.T) { test(a.unpack(t)) })
			})
		}
		run("start", func(s *store) { s.checkWhole(s.hubConfigs()...) })
		run("restore", func(s *store) { s.checkBackedUp(s.startHub(s.restore())[0]) })
		if a.has("standby") {
			run("promote", func(s *store) { s.checkWhole(s.promote()) })
		}
	}
}

// startHub starts a hub's nodes, waits until they serve, and checks that the hub has raised itself by then.
func (s *store) startHub(configs ...config.Config) []*node.Process {
	s.t.Helper()
	hubs, ctx := s.start(configs...), s.context()
	for _, hub := range hubs {
		harness.Eventually(s.t, "the hub serves", func() error {
			_, err := hub.List(ctx, "main", "/dir")
			return err
		})
		if status, err := hub.Status(ctx); err != nil || status.Level < feature.Floor {
			s.t.Errorf("the hub serves at cluster version %d (error: %v)", status.Level, err)
		}
	}
	return hubs
}

// checkWhole starts the hub and then the spoke, and checks everything that they had when they were killed.
func (s *store) checkWhole(configs ...config.Config) {
	t, ctx := s.t, s.context()
	hubs := s.startHub(configs...)
	for _, hub := range hubs {
		s.checkTree(hub)
		s.checkBackedUp(hub)
	}
	hub := hubs[0]
	spoke := s.startSpoke(configs[0])
	harness.Eventually(t, "the spoke publishes its journal", func() error { return hasJournal(ctx, hub) })
	must(t, errors.Join(hasJournal(ctx, spoke), has(ctx, spoke, "/dir/large", lines("second", 2500))))
	must(t, spoke.Write(ctx, "main", "/new", strings.NewReader(lines("new", 2500))))
	for _, hub := range hubs {
		must(t, has(ctx, hub, "/new", lines("new", 2500)))
	}
	s.checkTree(spoke)
	s.checkParked(hub)
	s.checkFsck(hub)
}

// checkTree compares the files with those that the released binary showed. The oldest stores have no such record.
func (s *store) checkTree(n *node.Process) {
	s.t.Helper()
	recorded, err := os.ReadFile(s.dir + "/tree.txt")
	if errors.Is(err, os.ErrNotExist) && !slices.ContainsFunc([]string{"conflict", "bucket", "directory"}, s.has) {
		return
	}
	must(s.t, err)
	var tops, found []string
	for line := range strings.Lines(string(recorded)) {
		tops = append(tops, "/"+strings.Split(line, "/")[1])
	}
	for _, top := range slices.Compact(tops) {
		found = append(found, s.describeTree(n, top)...)
	}
	slices.Sort(found)
	if got := strings.Join(found, ""); got != string(recorded) || got == "" {
		s.t.Errorf("the files are\n%swant\n%s", got, recorded)
	}
}

// describeTree returns the lines of tree.txt for all that is below a directory.
func (s *store) describeTree(n *node.Process, dir string) (described []string) {
	ctx := s.context()
	entries, err := n.List(ctx, "main", dir)
	must(s.t, err)
	kinds := map[fabric.Type]string{fabric.TypeFile: "f", fabric.TypeDir: "d", fabric.TypeSymlink: "l"}
	for _, e := range entries {
		a, name := e.Attr, path.Join(dir, e.Name)
		line := fmt.Sprintf("%s %d %s %o %d %d %d %d.%09d0", name, a.Ino, kinds[a.Type], a.Mode, a.UID, a.GID, a.Size, a.Mtime/1e9, a.Mtime%1e9)
		switch a.Type {
		case fabric.TypeDir:
			described = append(described, s.describeTree(n, name)...)
		case fabric.TypeFile:
			sum := sha256.New()
			must(s.t, n.Read(ctx, "main", name, sum))
			line += fmt.Sprintf(" %x", sum.Sum(nil))
		}
		described = append(described, line+"\n")
	}
	return described
}

// checkParked checks that both versions of a conflict are there, and that nothing is parked without one.
func (s *store) checkParked(hub *node.Process) {
	s.t.Helper()
	ctx := s.context()
	parked, err := hub.ParkedFiles(ctx, "main")
	must(s.t, err)
	if !s.has("conflict") {
		if len(parked) > 0 {
			s.t.Errorf("parked: %+v", parked)
		}
		return
	}
	i := slices.IndexFunc(parked, func(p admin.ParkedFile) bool { return strings.HasSuffix(p.Path, "both") })
	if i < 0 || parked[i].Incomplete {
		s.t.Fatalf("the spoke's version is not parked whole: %+v", parked)
	}
	must(s.t, errors.Join(has(ctx, hub, parked[i].Path, lines("spoke", 2500)), has(ctx, hub, "/shared/both", lines("hub", 2500))))
}

// checkBackedUp checks what the store had at the time of its backup.
func (s *store) checkBackedUp(hub *node.Process) {
	t, ctx := s.t, s.context()
	t.Helper()
	must(t, errors.Join(
		has(ctx, hub, "/dir/small", lines("small", 10)),
		has(ctx, hub, "/dir/large", lines("second", 2500)),
		has(ctx, hub, "/.snapshot/before/dir/large", lines("first", 2500)),
	))
	if link, err := hub.List(ctx, "main", "/link"); err != nil || link[0].Attr.Type != fabric.TypeSymlink {
		t.Errorf("symbolic link: %+v, %v", link, err)
	}
	quotas, err := hub.Quotas(ctx, "main")
	if err != nil || len(quotas) != 1 || quotas[0].Path != "/dir" || quotas[0].Bytes != 1<<20 || quotas[0].Inodes != 100 ||
		quotas[0].Used < int64(len(lines("second", 2500))) {
		t.Errorf("quotas: %+v, %v", quotas, err)
	}
	if err := hub.Write(ctx, "main", "/dir/more", bytes.NewReader(bytes.Repeat([]byte("x"), 2<<20))); !errors.Is(err, fabric.Quota) {
		t.Errorf("a write over the quota: %v", err)
	}
	if keys, err := hub.Keys(ctx); err != nil || len(keys) != 1 || keys[0].UID != 7 {
		t.Errorf("S3 keys: %+v, %v", keys, err)
	}
	if portals, err := hub.Portals(ctx); err != nil || len(portals) != 1 || !portals[0].DurableAtSpoke {
		t.Errorf("portals: %+v, %v", portals, err)
	}
	s.checkFsck(hub)
}

func (s *store) checkFsck(hub *node.Process) {
	s.t.Helper()
	if found, err := hub.Fsck(s.context(), admin.Fsck{}); err != nil || len(found) > 0 {
		s.t.Errorf("fsck: %+v, %v", found, err)
	}
}

// hasJournal checks the files that the spoke had acknowledged when it was killed.
func hasJournal(ctx context.Context, n *node.Process) error {
	err := has(ctx, n, "/late/file", lines("journal", 2500))
	for i := 1; i <= 20 && err == nil; i++ {
		err = has(ctx, n, fmt.Sprint("/late/", i), lines(fmt.Sprint("name", i), 1))
	}
	return err
}

func has(ctx context.Context, n *node.Process, path, want string) error {
	var got strings.Builder
	if err := n.Read(ctx, "main", path, &got); err != nil || got.String() != want {
		return fmt.Errorf("%s has %d bytes that are not the %d written (error: %v)", path, got.Len(), len(want), err)
	}
	return nil
}

func lines(word string, n int) string {
	var b strings.Builder
	for i := range n {
		fmt.Fprintln(&b, word, i+1)
	}
	return b.String()
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
