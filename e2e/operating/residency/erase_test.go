package residency

import (
	"fmt"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric/admin"
)

// One node runs when the namespace is purged. The other is off, with writes that only its journal has.
func TestPurgingANamespaceErasesItAtTheSpokes(t *testing.T) {
	t.Parallel()
	w := open(t)
	w.publish("scan", 1<<20)
	running, off := w.join("far", "running", ""), w.join("far", "off", slowUpload)
	for _, n := range []*harness.Node{running, off} {
		w.runAt(n, true, "pinned", "pin", "main:/"+fileName("scan"))
	}
	w.killWithUnpublished(off, "notes")

	w.runAt(w.Hub, false, "--force", "namespace", "remove", "main", "--purge")
	w.awaitFile(running, "scan", 1<<20)
	w.run("spokefs residency show main", "namespace", "remove", "main", "--purge", "--force")
	w.runAt(w.Hub, false, "not all nodes have confirmed", "residency", "show", "main", "--wait=1ms")
	w.restart(off, "")
	w.run("purged", "residency", "show", "main", "--wait=5m")
	w.awaitStates(map[string]int{admin.ResidencyPurged: 2})
	w.expectTraces(running, "after the purge", "[audit]")
	w.expectTraces(off, "after it has come back", "[audit]")
}

func TestRemovingANamespaceEmptiesTheCaches(t *testing.T) {
	t.Parallel()
	w := open(t)
	w.publish("scan", 1<<20)
	n := w.join("far", "running", "")
	w.awaitFile(n, "scan", 1<<20)
	w.expectTraces(n, "before", "[access] [audit] cache")
	w.run("stay in the bucket", "namespace", "remove", "main", "--force", "--with-files")
	harness.Eventually(t, "the caches are empty", func() error {
		if found := w.traces(n) + " " + w.traces(w.Hub); strings.Contains(found, "cache") {
			return fmt.Errorf("there are traces in: %s", found)
		}
		return nil
	})
}
