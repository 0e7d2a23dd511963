package hubnode

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/hub"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/storage"
)

func (n *testNode) portalRecord(t *testing.T, name string) system.Portal {
	t.Helper()
	all, err := n.Portals(t.Context())
	must(t, err)
	return all[slices.IndexFunc(all, func(p system.Portal) bool { return p.Name == name })]
}

// through returns root's view of a portal, as the hub has it now.
func (n *testNode) through(t *testing.T, portal string) fabric.FS {
	t.Helper()
	must(t, n.refresh(t.Context()))
	p, err := n.spoke.Site.Portal(portal)
	must(t, err)
	return p.As(fabric.Root())
}

func TestAPortalStaysWithItsSnapshot(t *testing.T) {
	t.Parallel()
	h, ctx := hubWithMain(t, t.TempDir()), t.Context()
	live := h.root(t)
	mkdir := func(dir fabric.Ino, name string) fabric.Attr {
		a, _, err := live.Make(ctx, dir, name, fabric.NodeSpec{Type: fabric.TypeDir, Mode: 0o755})
		must(t, err)
		must(t, live.Sync(ctx, dir))
		return a
	}
	mkdir(live.Root(), "other")
	set := mkdir(live.Root(), "set")
	write(t, live, set.Ino, "first", []byte("1"))
	v1 := admin.Snapshot{Namespace: "main", Name: "v1", Path: "/set"}
	must(t, h.TakeSnapshot(ctx, v1))
	mkdir(set.Ino, "later")

	portal := func(snapshot, path string) system.Portal {
		return system.Portal{Name: "set", Namespace: "main", Path: path, Snapshot: snapshot}
	}
	for _, p := range []system.Portal{
		portal("v2", "/set"), portal("v1", "/"), portal("v1", "/other"), portal("v1", "/set/later"),
		portal("v1", "/set/first"), portal("v1", "/set/.snapshot"),
	} {
		if err := h.SetPortal(ctx, p); !errors.Is(err, fabric.NotExist) {
			t.Errorf("%s in %s: %v", p.Path, p.Snapshot, err)
		}
	}
	must(t, h.SetPortal(ctx, portal("v1", "/set")))
	shown := h.through(t, "set")
	if got := read(t, shown, shown.Root(), "first"); string(got) != "1" {
		t.Errorf("read %q", got)
	}

	total := func(portal string) admin.Total {
		totals, err := h.Totals(ctx, admin.TotalsRequest{Portal: portal, Path: "/"})
		must(t, err)
		return totals[0]
	}
	eventually(t, "the live tree is counted", func() bool { return total("main").Files > 0 })
	if got := total("set"); got != (admin.Total{}) {
		t.Errorf("the portal has the totals of the live tree: %+v", got)
	}

	must(t, h.DropSnapshot(ctx, v1))
	write(t, live, set.Ino, "second", []byte("2"))
	must(t, h.TakeSnapshot(ctx, v1))
	updated := h.portalRecord(t, "set")
	updated.Audit = true
	must(t, h.SetPortal(ctx, updated))
	if _, err := h.spoke.Site.Portal("set"); !errors.Is(err, fabric.NotExist) {
		t.Errorf("after an update of another option: %v", err)
	}
	updated.Path = "/set/later"
	if err := h.SetPortal(ctx, updated); !errors.Is(err, fabric.Precondition) {
		t.Errorf("an update of the path: %v", err)
	}
	must(t, h.SetPortal(ctx, portal("v1", "/set")))
	shown = h.through(t, "set")
	if got := read(t, shown, shown.Root(), "second"); string(got) != "2" {
		t.Errorf("read %q from the new snapshot", got)
	}
}

// awaitCatalogue returns the root of a portal's catalogue, once the hub has written it by itself.
func awaitCatalogue(t *testing.T, h *Hub, p system.Portal) (root storage.Ref) {
	t.Helper()
	eventually(t, "the hub writes the catalogue", func() bool {
		v, done := h.main().State.View()
		defer done()
		header, _ := namespace.GetInode(v, namespace.SnapshotHeader(p.SnapshotRoot.Snapshot()))
		c, ok := namespace.CatalogueIn(&header, p.SnapshotRoot)
		root = c.Root
		return ok
	})
	return root
}

// The catalogue is in an encrypted bucket, and has inline content that then moves into a pack.
func TestACatalogueLastsAsLongAsItsSnapshot(t *testing.T) {
	t.Setenv("MASTER", strings.Repeat("1", 64))
	bucket, ctx := t.TempDir(), t.Context()
	configure := func() config.Hub {
		cfg := hubOn(t, "path = %q\n[hub.encryption]\nkey_env = \"MASTER\"", bucket)
		cfg.Drain.Duration, cfg.Orphan.Duration = time.Nanosecond, time.Nanosecond
		return cfg
	}
	o := operate(t, configure())
	files := map[string][]byte{"large": noise(1, 200_000), "inline": noise(2, 10_000)}
	live := o.cold()
	for name, content := range files {
		synced(t, live, name, content)
	}
	v1 := admin.Snapshot{Namespace: "main", Name: "v1", Path: "/"}
	must(t, o.admin.TakeSnapshot(ctx, v1))
	p := system.Portal{Name: "set", Namespace: "main", Path: "/", Snapshot: "v1"}
	must(t, o.hub.Admin(func(context.Context) error { return nil }).SetPortal(ctx, p))
	stored, done := o.hub.system.State.View()
	p, _ = system.GetPortal(stored, p.Name)
	done()
	root := awaitCatalogue(t, o.hub, p)

	// collect returns whether the catalogue is still stored, after a collection and a check.
	collect := func() bool {
		t.Helper()
		s := o.hub.main()
		must(t, s.Collector.Collect(ctx))
		v, done := s.State.View()
		defer done()
		if problems := namespace.Check(v); len(problems) > 0 {
			t.Errorf("fsck: %v", problems)
		}
		at, ok := namespace.Locate(v, root)
		return ok && !at.Gone
	}
	readCold := func() {
		t.Helper()
		o.cold()
		node := o.spokes[len(o.spokes)-1]
		node.Show([]system.Portal{p})
		shown, err := node.Site.Portal("set")
		must(t, err)
		engine := o.hub.main().Engine
		before := engine.Status().Counts.Granted
		for name, content := range files {
			has(t, shown.As(fabric.Root()), name, content)
		}
		if n := engine.Status().Counts.Granted - before; n != 0 {
			t.Errorf("the spoke took %d rights instead of reading the catalogue", n)
		}
	}
	packs := len(o.objects("main-"))
	_, err := o.hub.main().Collector.Drain(ctx)
	if must(t, err); len(o.objects("main-")) == packs {
		t.Fatal("the inline content has not moved")
	}
	for name := range files {
		_, err := live.Remove(ctx, live.Root(), name, fabric.RemoveFile, fabric.Cond{})
		must(t, err)
	}
	eventually(t, "the session that wrote the catalogue ends, and its pins with it", func() bool {
		return !slices.ContainsFunc(o.hub.main().Engine.Status().Sessions, func(s hub.SessionStatus) bool { return s.Node == "(catalogue)" })
	})
	for range 2 {
		if !collect() {
			t.Fatal("the catalogue was collected")
		}
	}
	readCold()

	_, err = o.admin.Backup(ctx)
	must(t, err)
	o.stop()
	cfg := configure()
	_, err = Restore(ctx, cfg, "", thisMachine)
	must(t, err)
	o = operate(t, cfg)
	readCold()

	must(t, o.admin.Confirm(ctx))
	must(t, o.admin.DropSnapshot(ctx, v1))
	if collect() {
		t.Error("the catalogue has outlived its snapshot")
	}
}

func TestRestoreKeepsThePortalOfARemovedSnapshotClosed(t *testing.T) {
	t.Parallel()
	n, ctx := startSingle(t), t.Context()
	live := n.through(t, "main")
	write(t, live, live.Root(), "file", []byte("text"))
	snapshot := func(name string) admin.Snapshot { return admin.Snapshot{Namespace: "main", Name: name, Path: "/"} }
	show := func(portal, snapshot string) {
		must(t, n.SetPortal(ctx, system.Portal{Name: portal, Namespace: "main", Path: "/", Snapshot: snapshot}))
	}
	must(t, errors.Join(n.TakeSnapshot(ctx, snapshot("kept")), n.TakeSnapshot(ctx, snapshot("removed"))))
	for _, portal := range []string{"closed", "updated", "moved"} {
		show(portal, "removed")
	}
	show("open", "kept")
	backup := backUpAfterRecords(t, n)
	must(t, n.DropSnapshot(ctx, snapshot("removed")))
	updated := n.portalRecord(t, "updated")
	updated.Prefetch = "eager"
	must(t, n.SetPortal(ctx, updated))
	show("moved", "kept")

	restoreSingle(t, n, backup)
	must(t, n.refresh(ctx))
	for _, portal := range []string{"closed", "updated"} {
		if _, err := n.spoke.Site.Portal(portal); !errors.Is(err, fabric.NotExist) {
			t.Errorf("portal %s: %v", portal, err)
		}
	}
	show("closed", "removed")
	for _, portal := range []string{"open", "moved", "closed"} {
		fs := n.through(t, portal)
		if got := read(t, fs, fs.Root(), "file"); string(got) != "text" {
			t.Errorf("portal %s has %q", portal, got)
		}
	}
}
