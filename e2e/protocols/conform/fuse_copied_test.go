package conform

import (
	"log/slog"
	"os"
	"os/exec"
	"syscall"
	"testing"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/protocols/fuse"
)

// A mount of which a container has a copy can be ended all the same.
func TestFUSEUnmountOfACopied(t *testing.T) {
	if err := fuse.Available(); err != nil {
		harness.Lacking(t, err)
	}
	p, err := local(t).Spoke.Site.Portal("main")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	m, err := fuse.New(fuse.Config{OpensOwnFiles: true}, p, dir, slog.Default())
	if err != nil {
		t.Fatal(err)
	}
	container := exec.Command("sleep", "infinity")
	container.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS, Pdeathsig: syscall.SIGKILL}
	if err := container.Start(); err != nil {
		m.Unmount()
		harness.Lacking(t, err)
	}
	defer container.Wait()
	defer container.Process.Kill()
	if err := m.Unmount(); err != nil {
		t.Fatal(err)
	}
	if names, err := os.ReadDir(dir); err != nil || len(names) != 0 {
		t.Errorf("still there: %v, %v", names, err)
	}
}
