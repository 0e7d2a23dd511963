package residency

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric/admin"
)

const encrypt, decrypt = "encrypt = true\n", "encrypt = false\n"

// killWithUnpublished kills a node right after fsync has acknowledged a file that the hub does not have.
func (w world) killWithUnpublished(n *harness.Node, name string) {
	w.t.Helper()
	w.write(n, name, unpublishedSize)
	if s, err := n.Admin.Status(w.t.Context()); err != nil || s.Namespaces[0].Bytes < unpublishedSize {
		w.t.Fatalf("the journal does not have the file: %+v, %v", s.Namespaces, err)
	}
	n.Kill()
}

// Each start finds the journal of a killed process, in the same or in the other form. The first search shows that the
// marks are found in the clear.
func TestEncryptedDiskShowsNothingAndLosesNothing(t *testing.T) {
	t.Parallel()
	w := open(t)
	w.publish("scan", 2<<20)
	n := w.join("far", "rented", slowUpload)
	w.runAt(n, true, "pinned", "pin", "main:/"+fileName("scan"))
	w.killWithUnpublished(n, "first")
	w.expectTraces(n, "in the clear", "[access] audit cache journal [prefetch] warm.json")

	// resume publishes the journal at full speed, and then slows the link down for the next file.
	resume := func(config, name string) {
		w.restart(n, config)
		w.awaitFile(w.Hub, name, unpublishedSize)
		w.awaitFile(n, "scan", 2<<20)
		must(t, n.Stop())
		w.restart(n, config+slowUpload)
	}
	resume(encrypt, "first")
	w.awaitFile(n, "scan", 2<<20)
	if s, err := n.Admin.Status(t.Context()); err != nil || s.Cache.Misses+s.Cache.Corrupt > 0 || s.Cache.Hits == 0 {
		t.Errorf("the encrypted cache has not outlived a restart: %+v, %v", s.Cache, err)
	}
	direct := admin.Mount{Portal: "main", Dir: filepath.Join(w.Dir, "direct"), Passthrough: 1 << 30}
	if err := n.Admin.Mount(t.Context(), direct); err == nil || !strings.Contains(err.Error(), "spoke.encrypt excludes it") {
		t.Errorf("a mount with passthrough: %v", err)
	}
	w.killWithUnpublished(n, "second")
	w.expectTraces(n, "encrypted", "")

	resume("", "second") // without the key in the config file, the disk stays encrypted
	w.killWithUnpublished(n, "third")
	w.expectTraces(n, "encrypted", "")
	w.run("encrypted", "spoke", "nodes")

	resume(decrypt, "third")
	if jobs, err := n.Admin.WarmJobs(t.Context()); err != nil || len(jobs) != 1 || jobs[0].Path != "/"+fileName("scan") {
		t.Errorf("the pin has not come through: %+v, %v", jobs, err)
	}
	if _, err := os.Stat(filepath.Join(n.Data(), "encryption.json")); err == nil {
		t.Error("the disk is still marked as encrypted")
	}
	w.run("", "fsck")
}

// Encrypted nodes share chunks and keep each other's journals, each under its own key. Once a node is revoked, its disk
// gets no key, and the other node still publishes its writes.
func TestRevokedDiskIsUseless(t *testing.T) {
	t.Parallel()
	w := open(t)
	w.publish("scan", 8<<20)
	rented, keeper := w.join("far", "rented", encrypt+peers+slowUpload), w.join("far", "keeper", encrypt+peers)
	w.awaitJournalCopy(rented)
	w.awaitFile(rented, "scan", 8<<20)
	w.awaitFile(keeper, "scan", 8<<20)
	status, err := rented.Admin.Status(t.Context())
	must(t, err)
	w.killWithUnpublished(rented, "checkpoint")
	w.expectTraces(rented, "encrypted", "")
	w.expectTraces(keeper, "encrypted", "")

	w.run("", "spoke", "revoke", status.Node)
	for _, config := range []string{encrypt, decrypt} {
		rented.SetConfig(w.config("rented", config))
		if err := rented.Start(t.Context()); err == nil || !strings.Contains(rented.Explain(err).Error(), "the hub refuses the key") {
			t.Errorf("the revoked disk with %q: %v", config, err)
		}
	}
	w.expectTraces(rented, "after the attempts", "")
	w.awaitFile(w.Hub, "checkpoint", unpublishedSize)
	must(t, keeper.Admin.Write(t.Context(), "main", "/later", bytes.NewReader(nil)))
	if r, err := w.Hub.Admin.Residency(t.Context(), "main"); err != nil || r.Sites[0].State != admin.ResidencyAllowed || !r.Sites[0].Nodes[0].Encrypted {
		t.Errorf("%+v, %v", r, err)
	}
}
