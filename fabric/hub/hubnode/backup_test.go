package hubnode

import (
	"bytes"
	"context"
	"os"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/hub/collect"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/hubbucket"
	"github.com/spokefs/spokefs/fabric/hub/state"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/internal/testenv"
)

// A restored hub has forgotten its other node, and one that joins gets all of its state.
func TestANodeJoinsARestoredHub(t *testing.T) {
	testenv.Long(t)
	if testing.Short() {
		t.Skip("starts three nodes")
	}
	dir := t.TempDir()
	first := startNode(t, dir, 1, "")
	must(t, first.CreateNamespace(t.Context(), "main"))
	must(t, first.SetPortal(t.Context(), system.Portal{Name: "main", Namespace: "main", Path: "/"}))
	synced(t, first.root(t), "saved", noise(1, 100_000))
	other := &system.Member{ID: "lost", Name: "hub-2", Addr: freePort(t), Cluster: freePort(t), Speaks: fabric.Spoken()}
	_, err := first.hub.system.Change(t.Context(), "join", system.Command{SetMember: other})
	must(t, err)
	_, err = first.Backup(t.Context())
	must(t, err)
	first.stop()
	must(t, os.RemoveAll(first.cfg.Hub.Data))

	_, err = Restore(t.Context(), *first.cfg.Hub, "", thisMachine)
	must(t, err)
	first.start(t)
	has(t, first.root(t), "saved", noise(1, 100_000))
	token, err := first.HubToken(t.Context(), time.Hour)
	must(t, err)
	second := startNode(t, dir, 2, token)
	eventually(t, "the new node votes, and has the same state", func() bool {
		theirs := second.hub.cluster.groups()
		for name, g := range first.hub.cluster.groups() {
			if voters, _ := g.Log.Voters(); len(voters) != 2 || theirs[name] == nil || theirs[name].State.(*state.Machine).Hash() != g.State.(*state.Machine).Hash() {
				return false
			}
		}
		return true
	})
}

// What the lost hub wrote after its backup is left alone until the restore is confirmed; an object that
// is no pack, for ever.
func TestConfirmRegistersLaterPacks(t *testing.T) {
	t.Parallel()
	bucket := t.TempDir()
	o := operate(t, hubOn(t, "path = %q", bucket))
	backup, err := o.admin.Backup(t.Context())
	must(t, err)
	synced(t, o.cold(), "later", noise(1, 100_000))
	packs := len(o.objects("main-"))
	o.overwrite(hubbucket.PackPrefix(o.hub.main().Info)+"/README", []byte("somebody's"))
	o.stop()
	cfg := hubOn(t, "path = %q", bucket)
	_, err = Restore(t.Context(), cfg, backup, thisMachine)
	must(t, err)
	o = operate(t, cfg)
	for _, registered := range []int{0, packs} {
		r, err := o.hub.main().Collector.Report(t.Context())
		if err != nil || r.Packs[collect.Upload].Objects != registered || r.Unknown.Objects != 1+packs-registered {
			t.Errorf("want %d packs registered: %+v, %v", registered, r, err)
		}
		must(t, o.admin.Confirm(t.Context()))
	}
}

// A spoke is stopped with unpublished writes to a file that the backup does not have.
func TestASpokeThatWasDownParksAfterARestore(t *testing.T) {
	t.Parallel()
	bucket := t.TempDir()
	o := operate(t, hubOn(t, "path = %q", bucket))
	backup, err := o.admin.Backup(t.Context())
	must(t, err)
	obstacle := hubbucket.PackPrefix(o.hub.main().Info) // a file where the folder of packs would be
	o.overwrite(obstacle, []byte("x"))
	fs := o.cold()
	write(t, fs, fs.Root(), "later", noise(1, 100_000))
	patience, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond) // the upload would wait for ever
	defer cancel()
	if err := o.spokes[0].Close(patience); err == nil {
		t.Fatal("the file was published")
	}
	must(t, o.hub.bucket.stored.Delete(t.Context(), obstacle))
	o.spokes = nil
	o.stop()

	cfg := hubOn(t, "path = %q", bucket)
	_, err = Restore(t.Context(), cfg, backup, thisMachine)
	must(t, err)
	next := operate(t, cfg)
	next.dir = o.dir
	fs = next.cold()
	parked, err := fs.Lookup(t.Context(), fs.Root(), ".spokefs-parked")
	must(t, err)
	for e, err := range fs.ReadDir(t.Context(), parked.Ino, fabric.Pos{}) {
		if must(t, err); bytes.Equal(read(t, fs, parked.Ino, e.Name), noise(1, 100_000)) {
			return
		}
	}
	t.Error("what was written is not parked")
}
