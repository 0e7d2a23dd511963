package residency

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric/admin"
)

// awaitStates waits until the nodes of the spoke "far" are in these states, in any order.
func (w world) awaitStates(states map[string]int) {
	w.t.Helper()
	harness.Eventually(w.t, fmt.Sprint("the nodes are ", states), func() error {
		r, err := w.Hub.Admin.Residency(w.t.Context(), "main")
		got := map[string]int{}
		for _, s := range r.Sites {
			for _, n := range s.Nodes {
				if s.Spoke == "far" {
					got[n.State]++
				}
			}
		}
		if err != nil || fmt.Sprint(got) != fmt.Sprint(states) {
			return fmt.Errorf("%+v, %v", r, err)
		}
		return nil
	})
}

// A site of two nodes shares a cache, pins and copies of journals. One of them is off when the rule comes.
func TestTighteningARulePurgesASite(t *testing.T) {
	t.Parallel()
	w := open(t)
	w.publish("scan", 8<<20)
	running, off := w.join("far", "running", peers), w.join("far", "off", peers)
	near := w.join("near", "near", "")
	w.run("no spoke is newly barred", "spoke", "label", "far", "country=US", "provider=acme")
	w.run("", "spoke", "label", "near", "country=de")
	w.awaitJournalCopy(running)
	w.awaitJournalCopy(off)
	for _, n := range []*harness.Node{running, off, near} {
		w.awaitFile(n, "scan", 8<<20)
	}
	w.runAt(running, true, "pinned on 2 nodes", "pin", "--site", "main:/"+fileName("scan"))
	w.write(off, "notes", 100_000)
	w.awaitFile(w.Hub, "notes", 100_000)
	w.write(running, "latest", 100_000)
	held, err := os.Open(filepath.Join(mountOf(running), fileName("scan")))
	must(t, err)
	defer held.Close()
	_, err = held.ReadAt(make([]byte, 100), 0)
	must(t, err)
	w.expectTraces(off, "before the rule", "[access] [audit] cache journal [journal-copies] [prefetch] warm.json")
	must(t, off.Stop())

	w.run("would bar far from main: country us is not allowed", "residency", "set", "main", "--allow", "country=de,fr", "--dry-run")
	w.awaitStates(map[string]int{admin.ResidencyHolding: 2})
	w.run("Unpublished writes are kept", "residency", "set", "main", "--allow", "country=de,fr")
	w.awaitStates(map[string]int{admin.ResidencyPurged: 1, admin.ResidencyPurging: 1})
	w.runAt(w.Hub, false, "not all nodes have confirmed", "residency", "show", "main", "--wait=1ms")
	w.expectTraces(running, "after its confirmation", "[audit]")
	if _, err := held.ReadAt(make([]byte, 100), 0); err == nil {
		t.Error("an open file can still be read")
	}

	w.restart(off, peers)
	w.run("purged", "residency", "show", "main", "--wait=5m")
	w.expectTraces(off, "after it has come back", "[audit]")
	w.expectTraces(running, "after its peer has come back", "[audit]")
	w.run("main (barred)", "spoke", "list")
	w.awaitFile(near, "latest", 100_000)
	w.expectTraces(near, "at the spoke that is allowed", "[access] [audit] cache")
}

// A node is lost with writes that only its journal and the copy have. Nothing deletes them before the operator says so.
func TestUnpublishedWritesBlockTheConfirmation(t *testing.T) {
	t.Parallel()
	w := open(t)
	writer, keeper := w.join("far", "writer", peers+slowUpload), w.join("far", "keeper", peers+slowUpload)
	w.run("", "spoke", "label", "far", "region=us-east")
	w.awaitJournalCopy(writer)
	w.write(writer, "draft", unpublishedSize)
	writer.Kill()
	w.run("barred far", "residency", "set", "main", "--hub-only")
	w.awaitStates(map[string]int{admin.ResidencyUnpublished: 1, admin.ResidencyPurging: 1})
	w.restart(writer, peers)
	w.awaitStates(map[string]int{admin.ResidencyUnpublished: 2})
	w.expectTraces(writer, "while it waits", "[audit] journal")
	w.expectTraces(keeper, "while it waits", "[audit] journal-copies")
	w.run("spokefs residency discard main far --accept-loss", "residency", "show", "main")

	w.runAt(w.Hub, false, "--accept-loss", "residency", "discard", "main", "far")
	w.run("", "residency", "discard", "main", "far", "--accept-loss")
	w.run("discarded the writes to 1 file", "residency", "show", "main", "--wait=5m")
	w.expectTraces(writer, "after the discard", "[audit]")
	w.expectTraces(keeper, "after the discard", "[audit]")
}
