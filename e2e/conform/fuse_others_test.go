package conform

import (
	"context"
	"log/slog"
	"os/exec"
	"sync/atomic"
	"testing"

	"github.com/spokefs/spokefs/e2e/harness"
	sites "github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke"
	"github.com/spokefs/spokefs/protocols/fuse"
)

// statPortal and statFS count the calls of Stat.
type (
	statPortal struct {
		fabric.Portal
		stats *atomic.Int64
	}
	statFS struct {
		fabric.FS
		stats *atomic.Int64
	}
)

func (p statPortal) As(who fabric.Cred) fabric.FS { return statFS{p.Portal.As(who), p.stats} }

func (fs statFS) Stat(ctx context.Context, ino fabric.Ino) (fabric.Attr, error) {
	fs.stats.Add(1)
	return fs.FS.Stat(ctx, ino)
}

// The first request for any path asks for the root's attributes.
func TestFUSEMountForOthersGetsNoRequestFromItsServer(t *testing.T) {
	if err := fuse.Available(); err != nil {
		harness.Lacking(t, err)
	}
	var stats atomic.Int64
	portal, dir := statPortal{sites.NewHub(t).Beside("a", spoke.Config{}).Portal("main"), &stats}, t.TempDir()
	m, err := fuse.New(fuse.Config{OthersOnly: true}, portal, dir, slog.Default())
	if err != nil {
		t.Fatal(err)
	}
	defer m.Unmount()
	if n := stats.Load(); n > 0 {
		t.Errorf("mounting made %d requests", n)
	}
	if out, err := exec.Command("ls", dir).CombinedOutput(); err != nil || stats.Load() == 0 {
		t.Errorf("ls made %d requests: %v: %s", stats.Load(), err, out)
	}
}
