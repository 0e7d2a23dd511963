package conform

import (
	"log/slog"
	"os/exec"
	"testing"

	"github.com/spokefs/spokefs/e2e/harness"
	sites "github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric/spoke"
	"github.com/spokefs/spokefs/protocols/fuse"
)

// The first request for any path asks for the root's attributes.
func TestFUSEMountGetsNoRequestFromItsServer(t *testing.T) {
	if err := fuse.Available(); err != nil {
		harness.Lacking(t, err)
	}
	var calls callCounts
	portal, dir := countingPortal{sites.NewHub(t).Beside("a", spoke.Config{}).Portal("main"), &calls}, t.TempDir()
	m, err := fuse.New(fuse.Config{}, portal, dir, slog.Default())
	if err != nil {
		t.Fatal(err)
	}
	defer m.Unmount()
	if n := calls.stats.Load(); n > 0 {
		t.Errorf("mounting made %d requests", n)
	}
	if out, err := exec.Command("ls", dir).CombinedOutput(); err != nil || calls.stats.Load() == 0 {
		t.Errorf("ls made %d requests: %v: %s", calls.stats.Load(), err, out)
	}
}
