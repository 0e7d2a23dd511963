package csi

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/internal/testenv"
)

// The tests with real volumes use the way of newer kernels only.
func TestBindOnOlderKernels(t *testing.T) {
	testenv.Long(t)
	harness.Root(t)
	source, target := t.TempDir(), t.TempDir()
	dir, err := os.Open(source)
	if err == nil {
		defer dir.Close()
		err = errors.Join(os.WriteFile(filepath.Join(source, "file"), nil, 0o755), bindAndRemount(dir, target, true))
	}
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Unmount(target, unix.MNT_DETACH)
	if err := unix.Access(filepath.Join(target, "file"), unix.W_OK); err != unix.EROFS {
		t.Errorf("writing gives %v", err)
	}
	if err := detachAll(t.Context(), target); status.Code(err) != codes.FailedPrecondition {
		t.Errorf("unmounting another kind of file system: %v", err)
	}
}
