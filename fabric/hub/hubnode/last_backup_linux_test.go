package hubnode

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/replica"
)

func TestLostChangesCanBeExportedOnceTheOldHubReturns(t *testing.T) {
	for _, size := range []int{1, 3} {
		t.Run(fmt.Sprint(size, " nodes"), func(t *testing.T) {
			ctx := t.Context()
			east, west := twoRegions(t, "")
			if size > 1 {
				east.cfg.Hub.Cluster = freePort(t)
			}
			east.startWithMain(t)
			nodes := []*testNode{east.testNode}
			if size > 1 {
				nodes = append(nodes, east.addNodes(t, "hub-2", "hub-3")...)
				voteThree(t, nodes)
			}
			together := func(do func(*testNode)) {
				var all sync.WaitGroup
				for _, n := range nodes {
					all.Go(func() { do(n) })
				}
				all.Wait()
			}
			awaitShipped(t, 2, nodes...)
			east.link.block("")
			synced(t, east.root(t), "lost", noise(1, 100_000))
			together((*testNode).stop)
			must(t, os.RemoveAll(filepath.Join(east.cfg.Hub.Bucket.Path, "backup"))) // a crash would have made none
			west.takeOver(t, 2)

			east.link.blocked.Store(nil)
			comeBack := func() []string {
				together(func(n *testNode) {
					if err := n.open(ctx); !errors.Is(err, replica.ErrReplaced) {
						t.Errorf("the old hub's start: %v", err)
					}
				})
				names, err := Backups(ctx, *east.cfg.Hub, thisMachine)
				must(t, err)
				return names
			}
			if first, second := comeBack(), comeBack(); !slices.Equal(first, second) {
				t.Errorf("a second start has changed the backups from %v to %v", first, second)
			}
			request := admin.ExportRequest{Namespace: "main", Target: filepath.Join(t.TempDir(), "rescue")}
			_, err := ExportBackup(ctx, *east.cfg.Hub, "", request, thisMachine, func(admin.Export) {})
			must(t, err)
			if got, err := os.ReadFile(filepath.Join(request.Target, "lost")); !bytes.Equal(got, noise(1, 100_000)) {
				t.Errorf("the rescued file has %d bytes: %v", len(got), err)
			}
		})
	}
}

func TestAnExportWithoutAHubHasWhatARestoreWouldHave(t *testing.T) {
	t.Parallel()
	n := startSingle(t)
	backup, err := n.Backup(t.Context())
	must(t, err)
	synced(t, n.root(t), "in log", noise(1, 100_000))
	n.loseDisks(t)
	for name, want := range map[string][]byte{"": noise(1, 100_000), backup: nil} {
		request := admin.ExportRequest{Namespace: "main", Target: filepath.Join(t.TempDir(), "out")}
		_, err := ExportBackup(t.Context(), *n.cfg.Hub, name, request, thisMachine, func(admin.Export) {})
		must(t, err)
		if got, _ := os.ReadFile(filepath.Join(request.Target, "in log")); !bytes.Equal(got, want) {
			t.Errorf("the export of %q has %d bytes of the file", name, len(got))
		}
	}
}
