package hubnode

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/raftgroup"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/replica"
	"github.com/spokefs/spokefs/storage"
)

// ownLog returns the streams of a hub's own log.
func (h *Hub) ownLog() replica.Replica {
	return replica.OwnLog(h.bucket.Plain, h.bucket.Owned.Generation)
}

// awaitOwnLog waits until the present leader has written all commands of a group to the bucket.
func (h *Hub) awaitOwnLog(t *testing.T, g *raftgroup.Group) {
	t.Helper()
	applied := g.State.Applied()
	eventually(t, "the log is in the bucket", func() bool {
		term, _, _ := g.Log.Leading()
		head, err := h.ownLog().Stream(g.Stream).Head(t.Context())
		return err == nil && head.Usable() && head.Reaches >= applied && head.Term == term
	})
}

func (n *testNode) awaitOwnLog(t *testing.T) {
	t.Helper()
	for _, g := range n.hub.cluster.groups() {
		n.hub.awaitOwnLog(t, g)
	}
}

// loseDisks ends a hub of one node without a last backup, once its log is in the bucket.
func (n *testNode) loseDisks(t *testing.T) {
	t.Helper()
	n.awaitOwnLog(t)
	n.hub.life.cancel()
	n.hub.life.done.Wait()
	gone, cancel := context.WithCancel(t.Context())
	cancel()
	for _, stop := range slices.Backward(n.stops) {
		stop(gone)
	}
	n.stops = nil
}

func (n *testNode) expectNames(t *testing.T, want ...string) {
	t.Helper()
	for _, name := range []string{"in backup", "in log", "in next log"} {
		_, err := n.root(t).Lookup(t.Context(), fabric.RootIno, name)
		if exists := err == nil; exists != slices.Contains(want, name) {
			t.Errorf("%q: %v", name, err)
		} else if exists {
			has(t, n.root(t), name, noise(1, 100_000))
		}
	}
}

func TestARestoreLosesOnlyWhatTheLogLacks(t *testing.T) {
	t.Parallel()
	n, ctx := startSingle(t), t.Context()
	synced(t, n.root(t), "in backup", noise(1, 100_000))
	backup, err := n.Backup(ctx)
	must(t, err)
	synced(t, n.root(t), "in log", noise(1, 100_000))
	must(t, n.CreateNamespace(ctx, "later"))
	n.loseDisks(t)
	n.restore(t, "")
	n.expectNames(t, "in backup", "in log")
	if _, err := n.hub.namespaces.Get("later"); err != nil || !n.status().Namespaces[0].Unconfirmed {
		t.Errorf("%v, %+v", err, n.status().Namespaces)
	}

	synced(t, n.root(t), "in next log", noise(1, 100_000))
	n.loseDisks(t)
	n.restore(t, "")
	n.expectNames(t, "in backup", "in log", "in next log")

	n.restore(t, backup)
	n.expectNames(t, "in backup")
	must(t, n.Confirm(ctx))
	n.awaitOwnLog(t)
	_, err = n.Backup(ctx)
	must(t, err)
	if left, err := replica.OwnLogGenerations(ctx, n.hub.bucket.Plain); err != nil || !slices.Equal(left, []uint64{3}) {
		t.Errorf("the bucket has the logs of the generations %v: %v", left, err)
	}
}

func TestAHubIsRestoredWithoutAnyBackup(t *testing.T) {
	t.Parallel()
	n := startSingle(t)
	pin := n.hub.Pin()
	synced(t, n.root(t), "in log", noise(1, 100_000))
	n.loseDisks(t)
	if names, err := Backups(t.Context(), *n.cfg.Hub, thisMachine); err != nil || len(names) > 0 {
		t.Fatalf("backups: %v, %v", names, err)
	}
	n.restore(t, "")
	n.expectNames(t, "in log")
	if n.hub.Pin() != pin {
		t.Error("the spokes would not know the restored hub")
	}
}

func TestADamagedLogFallsBackToTheBackup(t *testing.T) {
	t.Parallel()
	n := startSingle(t)
	n.awaitOwnLog(t)
	synced(t, n.root(t), "in backup", noise(1, 100_000))
	_, err := n.Backup(t.Context())
	must(t, err)
	synced(t, n.root(t), "in log", noise(1, 100_000))
	stream := n.hub.main().Stream
	n.loseDisks(t)
	bases := filepath.Join(n.cfg.Hub.Bucket.Path, "backup/log/0000000000", stream, "backup")
	_, err = os.Stat(bases)
	must(t, errors.Join(err, os.RemoveAll(bases)))
	if _, found, err := VerifyBackup(t.Context(), *n.cfg.Hub, "", thisMachine); err != nil || len(found) != 1 {
		t.Errorf("a drill finds %v: %v", found, err)
	}
	n.restore(t, "")
	n.expectNames(t, "in backup")
}

// The hub must not replace the log with its own older state, or nothing would have the lost changes.
func TestAHubOnAnOldDiskKeepsTheNewerLog(t *testing.T) {
	t.Parallel()
	n := startSingle(t)
	n.loseDisks(t)
	old := filepath.Join(t.TempDir(), "old")
	must(t, exec.Command("cp", "-a", n.cfg.Hub.Data, old).Run())
	n.start(t)
	synced(t, n.root(t), "in log", noise(1, 100_000))
	n.loseDisks(t)
	must(t, errors.Join(os.RemoveAll(n.cfg.Hub.Data), exec.Command("cp", "-a", old, n.cfg.Hub.Data).Run()))
	n.start(t)
	eventually(t, "the hub notices", func() bool {
		return strings.Contains(fmt.Sprint(n.hub.bucket.Rollbacks.Unconfirmed()), "its log in the bucket")
	})
	n.restore(t, "")
	n.expectNames(t, "in log")
}

func TestTheLogOfARemovedNamespaceGoesAndItsPacksStay(t *testing.T) {
	t.Parallel()
	n, ctx := startSingle(t), t.Context()
	synced(t, n.root(t), "in backup", noise(1, 100_000))
	backup, err := n.Backup(ctx)
	must(t, err)
	n.awaitOwnLog(t)
	_, err = n.RemoveNamespace(ctx, admin.NamespaceRemoval{Name: "main", Force: true, WithFiles: true})
	must(t, err)
	eventually(t, "only the system's stream is left", func() bool {
		streams, err := n.hub.ownLog().Streams(ctx)
		return err == nil && slices.Equal(streams, []string{replica.System})
	})
	n.stop()
	if _, found, err := VerifyBackup(ctx, *n.cfg.Hub, backup, thisMachine); err != nil || len(found) > 0 {
		t.Errorf("the backup from before the removal: %v, %v", found, err)
	}
}

// lateBucket calls a function once, when a backup is all but complete.
type lateBucket struct {
	storage.Bucket
	atManifest *atomic.Pointer[func()]
}

func (b lateBucket) Put(ctx context.Context, key string, body []byte) error {
	if strings.HasPrefix(key, "backup/manifests/") {
		if call := b.atManifest.Swap(nil); call != nil {
			(*call)()
		}
	}
	return b.Bucket.Put(ctx, key, body)
}

func TestACleanStopLeavesAllSyncedFilesInTheBucket(t *testing.T) {
	t.Parallel()
	n := startSingle(t)
	n.stop()
	var atManifest atomic.Pointer[func()]
	n.wrapBucket = func(b storage.Bucket) storage.Bucket { return lateBucket{b, &atManifest} }
	n.start(t)
	n.awaitOwnLog(t)
	s := n.west(t)
	s.start(t)
	atManifest.Store(new(func() { synced(t, s.root(t), "in log", noise(1, 100_000)) }))
	n.restoreNewest(t, false)
	n.expectNames(t, "in log")
}
