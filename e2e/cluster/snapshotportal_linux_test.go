package cluster

import (
	"bytes"
	"errors"
	"fmt"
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

var (
	snapshotV1 = admin.Snapshot{Namespace: "main", Name: "v1", Path: "/set"}
	setPortal  = system.Portal{Name: "set", Namespace: "main", Path: "/set", Snapshot: "v1"}
)

func (w snapshotWorld) must(err error) {
	w.tb.Helper()
	if err != nil {
		w.tb.Fatal(err)
	}
}

func (w snapshotWorld) fill(dir string, files, size int) {
	for i := range files {
		if i%1000 == 0 {
			w.must(os.MkdirAll(filepath.Dir(filepath.Join(dir, sampleName(i))), 0o755))
		}
		w.must(os.WriteFile(filepath.Join(dir, sampleName(i)), sampleContent(i, size), 0o644))
	}
}

func sampleContent(i, size int) []byte {
	content := make([]byte, size)
	rand.NewChaCha8([32]byte{byte(i), byte(i >> 8), byte(i >> 16)}).Read(content)
	return content
}

func sampleName(i int) string { return fmt.Sprintf("n%08d/n%08d_%d.JPEG", i/1000, i/1000, i) }

func openSnapshotWorld(tb testing.TB, hub harness.Spec, files, size int) snapshotWorld {
	if err := fuse.Available(); err != nil {
		harness.Lacking(tb, err)
	}
	w, ctx := snapshotWorld{harness.Open(tb, hub), tb}, tb.Context()
	w.fill(filepath.Join(w.mount(w.Hub, admin.Mount{Portal: "main"}), "set"), files, size)
	w.must(w.Hub.Admin.Write(ctx, "main", "/set/private", strings.NewReader("private")))
	w.must(w.Hub.Admin.SetAccess(ctx, admin.Access{Portal: "main", Path: "/set/private", Mode: 0o600}))
	w.must(w.Hub.Admin.TakeSnapshot(ctx, snapshotV1))
	w.must(w.Hub.Admin.SetPortal(ctx, system.Portal{Name: "live", Namespace: "main", Path: "/set", ReadOnly: true}))
	w.must(w.Hub.Admin.SetPortal(ctx, setPortal))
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

const sampleSize = 20_000

// startSnapshotWorld is openSnapshotWorld for a test, with three samples.
func startSnapshotWorld(t *testing.T, hub harness.Spec) snapshotWorld {
	if testing.Short() {
		t.Skip("starts processes")
	}
	t.Parallel()
	return openSnapshotWorld(t, hub, 3, sampleSize)
}

func (w snapshotWorld) join(name string, spec harness.Spec) *harness.Node {
	node, err := w.Join(w.tb.Context(), name, spec)
	w.must(err)
	return node
}

func readSample(dir string, i int) error {
	got, err := os.ReadFile(filepath.Join(dir, sampleName(i)))
	if err == nil && !bytes.Equal(got, sampleContent(i, sampleSize)) {
		err = fmt.Errorf("sample %d has wrong content", i)
	}
	return err
}

const turnedToNoOpen = "has turned to no-open"

// turnedMount returns a read-only mount that has turned to no-open by itself.
func (w snapshotWorld) turnedMount(n *harness.Node, portal string) (dir string) {
	dir = w.mount(n, admin.Mount{Portal: portal, ReadOnly: true})
	w.awaitTurn(n, dir, n.TimesLogged(turnedToNoOpen)+1)
	return dir
}

// awaitTurn reads from a mount until so many of the node's mounts have turned.
func (w snapshotWorld) awaitTurn(n *harness.Node, dir string, mounts int) {
	harness.Eventually(w.tb, "the mount turns to no-open", func() error {
		_, err := os.ReadFile(filepath.Join(dir, sampleName(0)))
		if err == nil && n.TimesLogged(turnedToNoOpen) < mounts {
			err = errors.New("the node has not logged that")
		}
		return err
	})
}

// cachedUses returns uses of a portal, in each kind of mount, whose results the kernel has cached.
func (w snapshotWorld) cachedUses(n *harness.Node, portal string) map[string]func() error {
	uses := map[string]func() error{}
	for kind, dir := range map[string]string{
		"new":     w.mount(n, admin.Mount{Portal: portal}),
		"no-open": w.mount(n, admin.Mount{Portal: portal, NoOpen: true}),
		"turned":  w.turnedMount(n, portal),
	} {
		f, err := os.Open(filepath.Join(dir, sampleName(0)))
		w.must(err)
		w.tb.Cleanup(func() { f.Close() })
		for name, use := range map[string]func() error{
			"read": func() error { _, err := f.ReadAt(make([]byte, sampleSize), 0); return err },
			"open": func() error { return readSample(dir, 1) },
			"stat": func() error { _, err := os.Stat(filepath.Join(dir, sampleName(2))); return err },
			"list": func() error {
				entries, err := os.ReadDir(filepath.Dir(f.Name()))
				if err == nil && len(entries) != 3 {
					w.tb.Errorf("listed %v", entries)
				}
				return err
			},
		} {
			w.must(errors.Join(use(), use()))
			uses[fmt.Sprintf("%s in a %s mount", name, kind)] = use
		}
	}
	return uses
}

func (w snapshotWorld) awaitEnd(uses map[string]func() error) {
	for name, use := range uses {
		harness.Eventually(w.tb, name+" fails", func() error {
			if use() == nil {
				return errors.New("it still works")
			}
			return nil
		})
	}
}

// What the kernel has cached of a snapshot does not expire, so only an invalidation can end its use. The portal's leave
// to serve without the hub must not delay that.
func TestAccessToASnapshotEnds(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	for name, withdraw := range map[string]func(*admin.Client) error{
		"snapshot removed": func(hub *admin.Client) error { return hub.DropSnapshot(ctx, snapshotV1) },
		"portal removed":   func(hub *admin.Client) error { return hub.RemovePortal(ctx, "set") },
		"spoke revoked":    func(hub *admin.Client) error { return hub.Revoke(ctx, "node") },
		"purged": func(hub *admin.Client) error {
			_, err := hub.SetResidency(ctx, admin.ResidencySetting{Namespace: "main", Rule: system.ResidencyRule{HubOnly: true}})
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			w, patient := startSnapshotWorld(t, harness.Spec{}), setPortal
			patient.StaleOK = time.Hour
			must(t, w.Hub.Admin.SetPortal(ctx, patient))
			uses := w.cachedUses(w.join("node", harness.Spec{}), "set")
			must(t, withdraw(w.Hub.Admin))
			w.awaitEnd(uses)
		})
	}
}

func TestASnapshotIsServedWithoutTheHubOnlyIfItsPortalAllows(t *testing.T) {
	w, patient, strict := startSnapshotWorld(t, harness.Spec{Lease: 5 * time.Second}), setPortal, setPortal
	patient.StaleOK = time.Hour
	strict.Name, strict.FailAfter = "strict", time.Second
	must(t, w.Hub.Admin.SetPortal(t.Context(), patient))
	must(t, w.Hub.Admin.SetPortal(t.Context(), strict))
	node := w.join("node", harness.Spec{})
	lasting, ending := w.cachedUses(node, "set"), w.cachedUses(node, "strict")
	unused := w.mount(node, admin.Mount{Portal: "set"})

	w.Hub.Kill()
	w.awaitEnd(ending)
	awaitFinding(t, node, "SpokefsHubUnreachable")
	for name, use := range lasting {
		if err := use(); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
	must(t, readSample(unused, 1))
	must(t, w.Hub.Start(t.Context()))
	for name, use := range ending {
		harness.Eventually(t, name+" works again", use)
	}
}
