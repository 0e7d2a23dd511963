package node

import (
	"os"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric/collect"
	"github.com/spokefs/spokefs/fabric/system"
)

// A hub of two nodes loses all its disks. One node is restored, two join it, and they go on without it.
func TestNodesJoinARestoredHub(t *testing.T) {
	if testing.Short() {
		t.Skip("starts five nodes")
	}
	dir := t.TempDir()
	first := startNode(t, dir, 1, "")
	join := func(i int) *hubNode {
		token, err := first.HubToken(t.Context(), time.Hour)
		noError(t, err)
		return startNode(t, dir, i, token)
	}
	noError(t, first.CreateNamespace(t.Context(), "main"))
	noError(t, first.SetPortal(t.Context(), system.Portal{Name: "main", Namespace: "main", Path: "/"}))
	second := join(2)
	synced(t, second.root(t), "saved", noise(1, 100_000))
	_, err := first.Backup(t.Context())
	noError(t, err)
	for _, n := range []*hubNode{second, first} {
		n.stop()
		noError(t, os.RemoveAll(n.cfg.Hub.Data))
	}

	_, err = RestoreHub(t.Context(), *first.cfg.Hub, "", discard)
	noError(t, err)
	first.start(t)
	has(t, first.root(t), "saved", noise(1, 100_000))
	nodes := []*hubNode{first, join(2), join(3)}
	voteThree(t, nodes)
	first.stop()
	has(t, nodes[2].root(t), "saved", noise(1, 100_000))
}

// What the lost hub wrote after its backup is left alone until the restore is confirmed; an object that
// is no pack, for ever.
func TestConfirmRegistersLaterPacks(t *testing.T) {
	bucket := t.TempDir()
	o := operate(t, hubOn(t, "path = %q", bucket))
	_, err := o.verbs.Backup(t.Context())
	noError(t, err)
	synced(t, o.cold(), "later", noise(1, 100_000))
	packs := len(o.objects("main-"))
	o.overwrite(packsOf(o.hub.served["main"].info)+"/README", []byte("somebody's"))
	o.stop()
	cfg := hubOn(t, "path = %q", bucket)
	_, err = RestoreHub(t.Context(), cfg, "", discard)
	noError(t, err)
	o = operate(t, cfg)
	for _, registered := range []int{0, packs} {
		r, err := o.hub.served["main"].garbage.Report(t.Context())
		if err != nil || r.Packs[collect.Upload].Objects != registered || r.Unknown.Objects != 1+packs-registered {
			t.Errorf("want %d packs registered: %+v, %v", registered, r, err)
		}
		noError(t, o.verbs.Confirm(t.Context()))
	}
}
