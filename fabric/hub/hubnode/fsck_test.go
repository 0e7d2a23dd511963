package hubnode

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/datadir"
	"github.com/spokefs/spokefs/fabric/hub/state"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/internal/notice"
	"github.com/spokefs/spokefs/internal/testenv"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/disk"
)

// tamper changes the records of a stopped hub, which then begins a new log.
func tamper(t *testing.T, cfg config.Hub, change func(v kv.View)) {
	t.Helper()
	all, err := disk.OS(filepath.Join(cfg.Data, "namespaces"))
	must(t, err)
	must(t, os.RemoveAll(filepath.Join(all.Path(), "main", "log")))
	apply := func(v kv.View, _ uint64, _ []byte) []byte { change(v); return nil }
	must(t, datadir.EditState(all, "main", state.Config{Apply: apply}, func(m *state.Machine) error {
		m.Apply([]uint64{m.Applied() + 1}, [][]byte{nil})
		return nil
	}))
}

func mentions(t *testing.T, found []admin.Problem, wanted ...string) {
	t.Helper()
	for _, w := range wanted {
		if !strings.Contains(fmt.Sprint(found), w) {
			t.Errorf("%q is not in %+v", w, found)
		}
	}
}

// A file loses its name, one of its chunks its record, and another its place (docs/internals/formats/records.md).
func TestFsckRepairs(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	for _, offline := range []bool{true, false} {
		cfg := hubOn(t, "")
		o := operate(t, cfg)
		ino := synced(t, o.cold(), "f", noise(1, 600_000))
		o.stop()
		fsck := func(f admin.Fsck) ([]admin.Problem, error) { return FsckOffline(t.Context(), cfg, f, thisMachine) }
		if found, err := fsck(admin.Fsck{}); err != nil || len(found) > 0 {
			t.Fatal(found, err)
		}
		tamper(t, cfg, func(v kv.View) {
			v.DeleteRange([]byte("c"), []byte("e"))
			chunks := slices.DeleteFunc(slices.Collect(namespace.Index(v)), func(b namespace.Indexed) bool { return b.Kind != storage.Chunk })
			v.Delete(append([]byte("K"), chunks[0].Sum[:]...))
			key := append([]byte("K"), chunks[1].Sum[:]...)
			record, _ := v.Get(key)
			record[len(record)-1]++
			v.Set(key, record)
		})
		var fs fabric.FS
		if !offline {
			o = operate(t, cfg)
			fs, fsck = o.cold(), func(f admin.Fsck) ([]admin.Problem, error) { return o.admin.Fsck(t.Context(), f) }
			if _, err := fs.Lookup(t.Context(), fs.Root(), namespace.LostAndFound); fabric.CodeOf(err) != fabric.NotExist {
				t.Fatal(err) // which the spoke now keeps
			}
		}
		found, err := fsck(admin.Fsck{})
		must(t, err)
		mentions(t, found, "has no name", "1 blobs that are not in the index", "lacks 1", "a wrong location for 1")
		found, err = fsck(admin.Fsck{Repair: true})
		mentions(t, found, "into a new pack", "/lost+found/")
		if err != nil || slices.ContainsFunc(found, func(p admin.Problem) bool { return p.Repaired == "" }) {
			t.Errorf("not all is repaired: %+v, %v", found, err)
		}
		if offline {
			fs = operate(t, cfg).cold()
		}
		dir, err := fs.Lookup(t.Context(), fs.Root(), namespace.LostAndFound)
		must(t, err)
		if !slices.Equal(read(t, fs, dir.Ino, fmt.Sprintf("%x", uint64(ino))), noise(1, 600_000)) {
			t.Error("the file has other bytes")
		}
	}
}

func TestFsckSaysWhatItCannotRepair(t *testing.T) {
	t.Parallel()
	cfg := hubOn(t, "")
	o := operate(t, cfg)
	synced(t, o.cold(), "f", noise(1, 100_000))
	for key, p := range o.objects("main-") {
		o.overwrite(key, p[:len(p)/2])
	}
	o.stop()
	found, err := FsckOffline(t.Context(), cfg, admin.Fsck{Repair: true}, thisMachine)
	must(t, err)
	mentions(t, found, "marked it as bad", "cannot be read", "shorter than")
	tamper(t, cfg, func(v kv.View) { v.Set([]byte("m"), []byte("junk")) })
	found, err = FsckOffline(t.Context(), cfg, admin.Fsck{}, thisMachine)
	must(t, err)
	mentions(t, found, "does not decode")
}

// fsckOnly is an admin.Node that answers nothing else.
type fsckOnly struct {
	admin.Node
	node *testNode
}

func (o fsckOnly) Fsck(ctx context.Context, f admin.Fsck) ([]admin.Problem, error) {
	return o.node.Fsck(ctx, f)
}

// serveFsck lets a node answer the fsck calls of the hub's other nodes, until it stops.
func (n *testNode) serveFsck(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	var serving sync.WaitGroup
	serving.Go(func() { n.hub.ServePeers(ctx, admin.Handler(fsckOnly{node: n})) })
	n.stops = append(n.stops, func(context.Context) error { cancel(); serving.Wait(); return nil })
}

// One node's state gets a record that no command made, as after a stray entry.
func TestFsckNamesTheNodeThatDiffers(t *testing.T) {
	dir, ctx := t.TempDir(), t.Context()
	nodes := []*testNode{startNode(t, dir, 1, "")}
	must(t, nodes[0].CreateNamespace(ctx, "main"))
	join := func(i int) *testNode {
		token, err := nodes[0].HubToken(ctx, time.Minute)
		must(t, err)
		return startNode(t, dir, i, token)
	}
	nodes = append(nodes, join(2), join(3))
	voteThree(t, nodes)
	var warnings []string
	check := func(f admin.Fsck) []admin.Problem {
		warnings = nil
		found, err := nodes[0].Fsck(notice.To(ctx, func(text string) { warnings = append(warnings, text) }), f)
		must(t, err)
		return found
	}
	if found := check(admin.Fsck{}); len(found)+len(warnings) > 0 {
		t.Fatalf("equal nodes: %+v, %q", found, warnings)
	}

	nodes[2].stop()
	if found := check(admin.Fsck{}); len(found) > 0 || len(warnings) != 1 || !strings.Contains(warnings[0], "hub-3 was not compared") {
		t.Errorf("without a node: %+v, %q", found, warnings)
	}
	all, err := disk.OS(filepath.Join(nodes[2].cfg.Hub.Data, "namespaces"))
	must(t, err)
	stray := func(v kv.View, _ uint64, _ []byte) []byte { v.Set([]byte("~stray"), nil); return nil }
	must(t, datadir.EditState(all, "main", state.Config{Apply: stray}, func(m *state.Machine) error {
		m.Apply([]uint64{m.Applied() + 1}, [][]byte{nil})
		return nil
	}))
	nodes[2].start(t)
	voteThree(t, nodes)
	mentions(t, check(admin.Fsck{}), "hub-3 has other metadata than", "spokefs hub remove hub-3")
	for _, n := range nodes[1:] { // either may lead by now, and a repair runs at the leader
		n.serveFsck(t)
	}
	mentions(t, check(admin.Fsck{Repair: true}), "nothing is repaired")

	nodes[2].stop()
	must(t, nodes[0].RemoveMember(ctx, "hub-3"))
	nodes[2] = join(4)
	voteThree(t, nodes)
	if found := check(admin.Fsck{}); len(found) > 0 {
		t.Errorf("after the replacement: %+v", found)
	}
}
