package cluster

import (
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/e2e/harness"
)

func TestANodeStopsCleanlyAfterItsMountWasDetached(t *testing.T) {
	needsFUSE(t)
	harness.Root(t)
	w := harness.Open(t, harness.Spec{})
	dir := filepath.Join(w.Dir, "mnt")
	must(t, w.Hub.Mount(t.Context(), dir))
	fd, err := unix.Open(dir, unix.O_PATH|unix.O_CLOEXEC, 0) // so that the node does not notice
	must(t, err)
	defer unix.Close(fd)
	must(t, unix.Unmount(dir, unix.MNT_DETACH))
	must(t, w.Hub.Stop())
}
