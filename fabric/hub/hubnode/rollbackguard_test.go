package hubnode

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/hubbucket"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/internal/testenv"
)

// snapshotDisk restarts a hub, and returns a function that stops it and puts that moment's data directory back.
func (n *testNode) snapshotDisk(t *testing.T) (goBack func()) {
	n.stop()
	data := n.cfg.Hub.Data
	must(t, os.CopyFS(data+".old", os.DirFS(data)))
	n.start(t)
	return func() {
		n.stop()
		must(t, os.RemoveAll(data))
		must(t, os.Rename(data+".old", data))
	}
}

// forgetBackups leaves the standby as the only witness of later changes.
func (r *region) forgetBackups(t *testing.T) {
	must(t, os.RemoveAll(r.cfg.Hub.Bucket.Path+"/backup"))
}

// awaitHeld waits until the hub says that it leaves the standby alone.
func (r *region) awaitHeld(t *testing.T) {
	t.Helper()
	eventually(t, "the status says why the standby is left alone", func() bool {
		if all := r.hub.shipping.Shipments(); len(all) > 1 && all[1].Running() != nil {
			t.Fatal("the hub has replaced the standby's copy")
		}
		return strings.Contains(r.status().Standby.Error, "hub confirm")
	})
}

func TestAnOldDiskLeavesANewerStandbyAlone(t *testing.T) {
	t.Parallel()
	east, west := twoRegions(t, "")
	east.startWithMain(t)
	goBack := east.snapshotDisk(t)
	synced(t, east.root(t), "later", noise(1, 100_000))
	must(t, east.CreateNamespace(t.Context(), "second"))
	awaitShipped(t, 3, east.testNode)
	goBack()
	east.forgetBackups(t)
	east.start(t)
	east.awaitHeld(t)

	far, err := thisMachine.OpenBucket(t.Context(), west.cfg.Hub.Bucket)
	must(t, err)
	eventually(t, "the hub refuses a planned switch", func() bool {
		hubbucket.AskForHub(t.Context(), far)
		obstacle, _ := hubbucket.ReadObstacle(t.Context(), far)
		return strings.Contains(obstacle, "gone back in time")
	})
	east.stop()
	west.takeOver(t, 3)
	has(t, west.root(t), "later", noise(1, 100_000))
}

func TestTheStandbyFollowsARollbackOnceItIsConfirmed(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	for _, how := range []string{"old disk", "restore"} {
		t.Run(how, func(t *testing.T) {
			east, west := twoRegions(t, "")
			east.startWithMain(t)
			name, err := east.Backup(t.Context())
			must(t, err)
			goBack := east.snapshotDisk(t)
			synced(t, east.root(t), "lost", noise(1, 100_000))
			awaitShipped(t, 2, east.testNode)
			goBack()
			if how == "restore" {
				must(t, os.RemoveAll(east.cfg.Hub.Data))
				_, err = Restore(t.Context(), *east.cfg.Hub, name, thisMachine)
				must(t, err)
			} else {
				east.forgetBackups(t)
			}

			east.link.block("") // until the log is longer than the standby's
			east.start(t)
			for i := range 20 {
				synced(t, east.root(t), fmt.Sprint("new", i), []byte("new"))
			}
			east.link.blocked.Store(nil)
			east.awaitHeld(t)
			east.stop()
			east.start(t)
			east.awaitHeld(t)

			must(t, east.Confirm(t.Context()))
			awaitShipped(t, 2, east.testNode)
			east.stop()
			west.takeOver(t, 2)
			has(t, west.root(t), "new19", []byte("new"))
			if !lacks(t, west.root(t), "lost") {
				t.Error("the standby has kept the lost history")
			}
		})
	}
}

func TestNewBackupsDoNotPushOutTheLostHubs(t *testing.T) {
	t.Parallel()
	for _, how := range []string{"old disk", "restore"} {
		t.Run(how, func(t *testing.T) {
			ctx := t.Context()
			n := startSingle(t)
			backUp := func() []string {
				_, err := n.Backup(ctx)
				must(t, err)
				names, err := n.ListBackups(ctx)
				must(t, err)
				return names
			}
			goBack := n.snapshotDisk(t)
			must(t, n.SetPortal(ctx, system.Portal{Name: "later", Namespace: "main", Path: "/"}))
			synced(t, n.root(t), "later", noise(1, 100_000))
			lost := backUp()
			if n.status().Namespaces[0].Unconfirmed {
				t.Error("a restart was taken for a rollback")
			}
			goBack()
			if how == "restore" {
				must(t, os.RemoveAll(n.cfg.Hub.Data))
				_, err := Restore(ctx, *n.cfg.Hub, lost[0], thisMachine)
				must(t, err)
			}
			n.cfg.Hub.Backup.Keep = 1
			n.start(t)
			backUp()
			n.stop() // the newest backup is now the hub's own
			n.start(t)
			if names := backUp(); len(names) < len(lost) || !slices.Equal(names[:len(lost)], lost) {
				t.Errorf("the lost hub had the backups %v, and %v are left", lost, names)
			}
			if !n.status().Namespaces[0].Unconfirmed {
				t.Error("the status does not ask for a confirmation")
			}

			must(t, n.Confirm(ctx))
			if names := backUp(); len(names) != 1 || n.status().Namespaces[0].Unconfirmed {
				t.Errorf("after the confirmation: backups %v, status %+v", names, n.status().Namespaces[0])
			}
			if garbage, err := n.Garbage(ctx, "main"); err != nil || len(garbage.Unknown) > 0 {
				t.Errorf("the lost hub's packs will never be collected: %v, %v", garbage.Unknown, err)
			}
		})
	}
}
