package spoke_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke"
)

// snapshotPolicy takes a snapshot of the namespace, and returns the policy of a portal that shows dir in it.
func snapshotPolicy(t testing.TB, h *local.Hub, name string, dir fabric.Ino) fabric.Policy {
	t.Helper()
	h.Snapshot(t.Context(), name, fabric.RootIno)
	for s := range namespace.Snapshots(h.State()) {
		if s.Name == name {
			return fabric.Policy{SnapshotRoot: dir.In(s.Number), SnapshotTaken: s.Taken}
		}
	}
	t.Fatal("no snapshot ", name)
	return fabric.Policy{}
}

// showSet serves /set as the portal "set".
func showSet(t *testing.T, s *local.Spoke, policy fabric.Policy) site {
	t.Helper()
	s.Site.Set("set", s.Spoke, "/set", policy)
	return site{s.Portal("set").As(fabric.Root()), t}
}

func (s site) mkdir(dir fabric.Ino, name string, mode uint16) fabric.Ino {
	s.t.Helper()
	a, _, err := s.Make(s.t.Context(), dir, name, fabric.NodeSpec{Type: fabric.TypeDir, Mode: mode})
	if err != nil {
		s.t.Fatal(err)
	}
	return a.Ino
}

func TestAPortalShowsItsSnapshotUntilThatIsRemoved(t *testing.T) {
	h, ctx := local.NewHub(t), t.Context()
	live := site{h.Default("writer").Portal("main").As(fabric.Root()), t}
	dir := live.mkdir(live.Root(), "set", 0o755)
	live.mkdir(live.mkdir(dir, "a", 0o755), "b", 0o755)
	long := strings.Repeat("more than sixteen KiB\n", 4000)
	live.put("set/a/long", long)
	live.put("set/short", "then")
	policy := snapshotPolicy(t, h, "v1", dir)
	live.put("set/short", "now!")
	live.put("set/later", "x")

	reader := h.Remote("reader", spoke.Config{})
	set := showSet(t, reader, policy)
	if set.get("short") != "then" || set.get("a/long") != long || set.list("") != "[a short]" {
		t.Errorf("the portal shows %s, and %q", set.list(""), set.get("short"))
	}
	for from, want := range map[fabric.Ino]fabric.Ino{set.must("a/b").Ino: set.must("a").Ino, set.must("a").Ino: set.Root(), set.Root(): set.Root()} {
		if a, err := set.Lookup(ctx, from, ".."); err != nil || a.Ino != want {
			t.Errorf("the parent of %#x is %#x, want %#x: %v", from, a.Ino, want, err)
		}
	}
	if _, _, err := set.Make(ctx, set.Root(), "new", fabric.NodeSpec{Type: fabric.TypeFile}); !errors.Is(err, fabric.ReadOnly) {
		t.Errorf("create: %v", err)
	}
	if _, err := set.Open(ctx, live.must("set/short").Ino, fabric.OpenRead); !errors.Is(err, fabric.Stale) {
		t.Errorf("a handle of the live tree: %v", err)
	}

	open, err := set.Open(ctx, set.must("a/long").Ino, fabric.OpenRead|fabric.OpenFixed)
	if err != nil {
		t.Fatal(err)
	}
	if err := h.Engine().DropSnapshot(ctx, "v1"); err != nil {
		t.Fatal(err)
	}
	again := snapshotPolicy(t, h, "v1", dir)
	if _, err := open.ReadAt(ctx, make([]byte, 1), 0); !errors.Is(err, fabric.Stale) {
		t.Errorf("an open file of a removed snapshot: %v", err)
	}
	if _, err := set.walk("short"); !errors.Is(err, fabric.Stale) {
		t.Errorf("a name in a removed snapshot: %v", err)
	}
	reused := fabric.Policy{SnapshotRoot: again.SnapshotRoot, SnapshotTaken: policy.SnapshotTaken}
	for name, gone := range map[string]fabric.Policy{"removed": policy, "number-used-again": reused} {
		reader.Site.Set(name, reader.Spoke, "/set", gone)
		if _, err := reader.Site.Portal(name); !errors.Is(err, fabric.NotExist) {
			t.Errorf("portal %s: %v", name, err)
		}
	}
	if got := showSet(t, reader, again).get("short"); got != "now!" {
		t.Errorf("the new snapshot has %q", got)
	}
	if _, err := set.walk("short"); !errors.Is(err, fabric.Denied) {
		t.Errorf("a mount from before the portal got another snapshot: %v", err)
	}
}

func TestABucketsSettingsAreNotThoseOfItsSnapshot(t *testing.T) {
	const setting = "trusted.spokefs.s3.acl.set"
	h, ctx := local.NewHub(t), t.Context()
	s := h.Default("a")
	live := site{s.Portal("main").As(fabric.Root()), t}
	dir := live.mkdir(live.Root(), "set", 0o755)
	for _, name := range []string{setting, "user.other"} {
		if err := live.SetXattr(ctx, dir, name, []byte("public"), fabric.XattrAny); err != nil {
			t.Fatal(err)
		}
	}
	set := showSet(t, s, snapshotPolicy(t, h, "v1", dir))
	if _, err := set.Xattr(ctx, set.Root(), setting, nil); err != nil {
		t.Errorf("the live setting: %v", err)
	}
	if err := errors.Join(live.RemoveXattr(ctx, dir, setting), live.RemoveXattr(ctx, dir, "user.other")); err != nil {
		t.Fatal(err)
	}
	if _, err := set.Xattr(ctx, set.Root(), setting, nil); !errors.Is(err, fabric.NoXattr) {
		t.Errorf("a setting that was withdrawn: %v", err)
	}
	if _, err := set.Xattr(ctx, set.Root(), "user.other", nil); err != nil {
		t.Errorf("another attribute: %v", err)
	}
}
